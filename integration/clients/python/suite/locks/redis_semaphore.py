"""redis-semaphore with one permit, which moves between a list and a hash."""

import time

import redis
from redis_semaphore import NotAvailable, Semaphore

from .base import SOCKET_TIMEOUT, TTL
from .timestamped import TimestampedLock


class RedisSemaphore(TimestampedLock):
    library = package = "redis-semaphore"

    def __init__(self, server, name, ttl):
        super().__init__(server, name, ttl)
        self.client = redis.Redis(server.host, server.port, socket_timeout=SOCKET_TIMEOUT)
        self.semaphore = Semaphore(self.client, count=1, namespace=name)

    @property
    def key(self):
        return self.semaphore.grabbed_key

    def acquire(self, blocking=False):
        self.semaphore.blocking = blocking
        self.semaphore.stale_client_timeout = self.timeout
        # The library drops leading zeros from the microseconds of TIME, an error of up to 0.9 s.
        self.semaphore.is_use_local_time = self.timeout < TTL
        permit = self.semaphore.acquire(timeout=1)
        self.note_acquired()
        return permit

    def wait(self, seconds):
        """Blocks in BLPOP. Only a new attempt reclaims a stale permit."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            try:
                return self.acquire(blocking=True)
            except NotAvailable:
                continue
        return False

    def release(self):
        return self.semaphore.release()

    def queries(self):
        return {"has_lock": self.semaphore.has_lock, "available_count": lambda: self.semaphore.available_count}

    def close(self):
        self.client.close()


LOCKS = [RedisSemaphore]
