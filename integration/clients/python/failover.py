"""redis-py in Sentinel mode. ../../e2e/failover_sentinel_clients_test.go describes the protocol."""

import itertools
import os
import time

from redis import RedisError
from redis.sentinel import Sentinel

addresses = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
sentinel = Sentinel([(host, int(port)) for host, port in addresses])
client = sentinel.master_for("mymaster", password=os.environ["PASSWORD"])


def report(event):
    print("redis-py", event, flush=True)


def acquire(name):
    lock = client.lock(f"redis-py:{name}", timeout=600)
    if not lock.acquire(blocking=False):
        raise RedisError("acquire denied")
    return lock


held = acquire("held")
for cycle in itertools.count():
    try:
        if client.exists("finish"):
            break
        acquire(cycle).release()
        report("ok")
    except RedisError as error:
        report(f"error {error!r}")
    time.sleep(int(os.environ["PAUSE_MS"]) / 1000)
held.extend(10)
held.release()
report("done")
