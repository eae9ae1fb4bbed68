"""Client-side caching in redis-py or valkey-glide. ../../e2e/libraries_caching_test.go describes the protocol."""

import os
import sys
import time

NAME, PORT = sys.argv[1], os.environ["PORT"]
HOST, NUMBER = os.environ["ADDRESS"].split(":")
ADDRESS = HOST, int(NUMBER)


def redis_py():
    import redis
    from redis.cache import CacheConfig

    options = {"protocol": 3, "cache_config": CacheConfig()}
    if PORT == "sentinel":
        # Its Sentinel pool closes a caching connection after each command, as it does with Redis Sentinel.
        return redis.Sentinel([ADDRESS], **options).master_for("mymaster").client()
    return {"plain": redis.Redis, "cluster": redis.RedisCluster}[PORT](*ADDRESS, **options)


def valkey_glide():
    import glide_sync as glide

    cache = glide.ClientSideCache.create(max_cache_kb=1024, entry_ttl_ms=0, server_assisted=True)
    nodes = [glide.NodeAddress(*ADDRESS)]
    if PORT == "cluster":
        return glide.GlideClusterClient.create(glide.GlideClusterClientConfiguration(nodes, client_side_cache=cache))
    return glide.GlideClient.create(glide.GlideClientConfiguration(nodes, client_side_cache=cache))


client = {"redis-py": redis_py, "valkey-glide": valkey_glide}[NAME]()
for _ in range(200):
    assert client.get("user") == b"old"
    assert client.get("lock:a") == b"old"
print(NAME, "cached", flush=True)
while (client.get("user"), client.get("lock:a")) != (b"new", None):
    time.sleep(0.01)
print(NAME, "done", flush=True)
