"""redis-py with default settings. ../../e2e/libraries_backend_outage_clients_test.go describes the protocol."""

import os
import sys

from redis import Redis, RedisError
from redis.sentinel import Sentinel


def connect() -> Redis:
    host, port = os.environ["ADDRESS"].split(":")
    if name := os.environ["MASTER_NAME"]:
        return Sentinel([(host, int(port))]).master_for(name)
    return Redis(host, int(port))


client = connect()
for line in sys.stdin:
    try:
        client.sadd(os.environ["KEY"], line.strip())
        print("ok", flush=True)
    except RedisError as error:
        print(f"error {error!r}", flush=True)
