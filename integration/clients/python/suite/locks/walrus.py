"""walrus's lock, and its other coordination primitives used as locks."""

import math
import secrets
import time

import walrus

from .base import SOCKET_TIMEOUT, TTL, Lock, NotOffered
from .timestamped import TimestampedLock


class Database(walrus.Database):
    """Adds a deadline to walrus's blocking acquire, which has none."""

    deadline = math.inf

    def blpop(self, *args):
        if time.monotonic() > self.deadline:
            raise TimeoutError
        return super().blpop(*args)


class Walrus(Lock):
    package = "walrus"

    def __init__(self, server, name, ttl):
        super().__init__(server, name, ttl)
        self.db = Database(server.host, server.port, socket_timeout=SOCKET_TIMEOUT)
        self.token = secrets.token_hex(16)

    def close(self):
        self.db.close()


class WalrusLock(Walrus):
    library = "walrus Lock"

    def __init__(self, server, name, ttl):
        super().__init__(server, name, ttl)
        self.lock = self.db.lock(name, round(ttl * 1000), self.token)

    @property
    def key(self):
        return self.lock.key

    def acquire(self):
        return self.lock.acquire(block=False)

    def wait(self, seconds):
        """Uses no TTL, the default. With one, a waiter notices an expiry only after that TTL."""
        self.db.deadline = time.monotonic() + seconds
        try:
            return self.db.lock(self.name, lock_id=self.token).acquire()
        except TimeoutError:
            return False

    def release(self):
        return self.lock.release()


class RateLimitLua(Walrus, TimestampedLock):
    """Allows one event per TTL. A release clears the list of events."""

    library = "walrus RateLimitLua"
    limiter = staticmethod(Database.rate_limit_lua)

    @property
    def key(self):
        return f"{self.name}:user"

    def acquire(self):
        if self.limiter(self.db, self.name, limit=1, per=self.timeout).limit("user"):
            return False
        self.note_acquired()
        return True

    def release(self):
        self.db.List(self.key).clear()


class RateLimit(RateLimitLua):
    library = "walrus RateLimit"
    limiter = staticmethod(Database.rate_limit)
    atomic = False


class WithoutExpiry(Walrus):
    def __init__(self, server, name, ttl):
        if ttl != TTL:
            raise NotOffered("no expiry")
        super().__init__(server, name, ttl)


class CompareAndSet(WithoutExpiry):
    library = "walrus cas"

    def __init__(self, server, name, ttl):
        super().__init__(server, name, ttl)
        self.db.setnx(name, "free")

    def acquire(self):
        return self.db.cas(self.name, "free", self.token) == 1

    def release(self):
        return self.db.cas(self.name, self.token, "free")


class Counter(WithoutExpiry):
    """The client that increments it to 1 holds the lock."""

    library = "walrus Counter"
    atomic = False  # its constructor sends EXISTS and then SET

    def __init__(self, server, name, ttl):
        super().__init__(server, name, ttl)
        self.counter = self.db.counter(name)

    @property
    def key(self):
        return self.counter.key

    def acquire(self):
        if self.counter.incr() == 1:
            return True
        self.counter.decr()
        return False

    def release(self):
        return self.counter.decr()

    def queries(self):
        return {"value": self.counter.value}


LOCKS = [WalrusLock, RateLimit, RateLimitLua, CompareAndSet, Counter]
