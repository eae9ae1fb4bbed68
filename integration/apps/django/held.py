"""Holds the locks of shop.py while beat runs. With BACKEND_URL, they must survive a flush."""

import os
import time

from kombu.transport.redis import Mutex, MutexHeld
from redis import Redis
from shop import URL, cache

broker = Redis.from_url(URL + "/1")


def tick_runs():
    """Beat renews its lock before each tick."""
    seen = cache.get("ticks", 0)
    while cache.get("ticks", 0) < seen + 2:
        time.sleep(0.1)


def mutex_is_held():
    try:
        with Mutex(broker, "unacked_mutex", 300):
            return False
    except MutexHeld:
        return True


tick_runs()
beat = broker.get("redbeat::lock")
mutex = broker.lock("unacked_mutex", timeout=300)  # as kombu takes it; a worker may have it now
with mutex, cache.lock("lock:invoice", timeout=300):
    if "BACKEND_URL" in os.environ:
        Redis.from_url(os.environ["BACKEND_URL"]).flushall()
    assert not cache.lock("lock:invoice", timeout=300).acquire(blocking=False)
    assert mutex_is_held()
    assert beat and broker.get("redbeat::lock") == beat
