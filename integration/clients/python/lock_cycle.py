"""Takes redis-py's Lock through contention, extension, expiry and release: lock_cycle.py URL."""

import sys
from unittest import TestCase

import redis
from redis.exceptions import LockNotOwnedError

check = TestCase()
client = redis.Redis.from_url(sys.argv[1], socket_timeout=30)
first, second = client.lock("job", timeout=100), client.lock("job", timeout=100)

check.assertTrue(first.acquire(blocking=False))
check.assertFalse(second.acquire(blocking=False))
check.assertEqual((first.owned(), second.owned(), second.locked()), (True, False, True))

first.extend(100)
check.assertIn(client.ttl("job"), range(170, 201))
first.reacquire()
check.assertIn(client.ttl("job"), range(70, 101))

first.extend(0.5, replace_ttl=True)
check.assertTrue(second.acquire(blocking_timeout=30))
check.assertRaises(LockNotOwnedError, first.extend, 100)
check.assertRaises(LockNotOwnedError, first.release)

second.release()
check.assertFalse(second.locked())
