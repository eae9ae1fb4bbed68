"""The walk-through's redis-py service. walkthrough_services_test.go describes its output."""

import os
import socket
import sys
import threading
import time

import redis

password, connection = sys.argv[1:]
scope = {"redis": redis, "socket": socket, "password": password}
exec(connection, scope)
r = scope["r"]
inside = threading.Lock()


def fail(problem):
    print("FAILED", problem, flush=True)
    os._exit(1)


def contend():
    while True:
        try:
            with r.lock("lock:tax:4711", timeout=30, sleep=0.02):
                if not inside.acquire(blocking=False):
                    fail("two holders")
                time.sleep(0.02)
                inside.release()
            r.set("page:billing", "cached", ex=60)
            r.get("page:billing")
            sys.stdout.write("cycle\n")
        except redis.RedisError as e:
            sys.stdout.write(f"error {e!r}\n")
        time.sleep(0.05)


def renew(lock):
    while True:
        try:
            lock.reacquire()
            sys.stdout.write("holding\n")
        except redis.exceptions.LockNotOwnedError:
            fail("lost lock")
        except redis.RedisError as e:
            sys.stdout.write(f"error {e!r}\n")
        time.sleep(0.5)


held = r.lock("lock:invoices", timeout=30, thread_local=False)
held.acquire()
for _ in range(2):
    threading.Thread(target=contend).start()
renew(held)
