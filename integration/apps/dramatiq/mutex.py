"""Contends for dramatiq's mutex until the key "stop" exists. Counts its uses in the key "uses"."""

import os
import sys
import threading
import time
import traceback

import redis
from dramatiq.rate_limits import ConcurrentRateLimiter
from dramatiq.rate_limits.backends import RedisBackend

inside = threading.Lock()


def work(url):
    client = redis.Redis.from_url(url)
    mutex = ConcurrentRateLimiter(RedisBackend(client=client), "lock:mutex", limit=1)
    while not client.exists("stop"):
        with mutex.acquire(raise_on_failure=False) as acquired:
            if acquired:
                if not inside.acquire(blocking=False):
                    raise RuntimeError("the mutex has two holders")
                client.incr("uses")
                time.sleep(0.005)
                inside.release()
        time.sleep(0.01)


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = fail
for address in sys.argv[1:] * 3:
    threading.Thread(target=work, args=("redis://" + address,)).start()
