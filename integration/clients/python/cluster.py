"""redis-py or valkey-glide in Cluster mode. ../../e2e/failover_cluster_clients_test.go describes the protocol."""

import itertools
import os
import sys
import time

NAME = sys.argv[1]
NODES = [(host, int(port)) for host, port in (node.split(":") for node in os.environ["NODES"].split(","))]
PASSWORD = os.environ["PASSWORD"]
IF_HELD = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return "
RELEASE = IF_HELD + "redis.call('DEL', KEYS[1])"
EXTEND = IF_HELD + "redis.call('PEXPIRE', KEYS[1], 600000)"


class RedisPy:
    def __init__(self):
        from redis import RedisError
        from redis.cluster import ClusterNode, RedisCluster
        from redis.exceptions import RedisClusterException

        self.errors = (RedisError, RedisClusterException)
        self.client = RedisCluster(startup_nodes=[ClusterNode(*node) for node in NODES], password=PASSWORD)

    def exists(self, key):
        return self.client.exists(key)

    def acquire(self, key, ttl=600000, on=None):
        return (self.client if on is None else on).set(key, "token", nx=True, px=ttl)

    def script(self, text, key):
        return self.client.register_script(text)([key], ["token"])

    def acquire_all(self, keys, atomic):
        with self.client.pipeline(transaction=atomic) as pipe:
            for key in keys:
                self.acquire(key, on=pipe)
            return pipe.execute()


class Glide:
    def __init__(self):
        import glide_sync as glide

        self.glide, self.errors = glide, (glide.GlideError,)
        self.scripts = {text: glide.Script(text) for text in (RELEASE, EXTEND)}
        config = glide.GlideClusterClientConfiguration(
            [glide.NodeAddress(*node) for node in NODES],
            credentials=glide.ServerCredentials(PASSWORD),
            request_timeout=5000,  # the default is shorter than a wait for a lock
        )
        self.client = glide.GlideClusterClient.create(config)

    def exists(self, key):
        return self.client.exists([key])

    def acquire(self, key, ttl=600000, on=None):
        absent = self.glide.ConditionalChange.ONLY_IF_DOES_NOT_EXIST
        expiry = self.glide.ExpirySet(self.glide.ExpiryType.MILLSEC, ttl)
        return (self.client if on is None else on).set(key, "token", conditional_set=absent, expiry=expiry)

    def script(self, text, key):
        return self.client.invoke_script(self.scripts[text], keys=[key], args=["token"])

    def acquire_all(self, keys, atomic):
        batch = self.glide.ClusterBatch(is_atomic=atomic)
        for key in keys:
            self.acquire(key, on=batch)
        return self.client.exec(batch, raise_on_error=True)


class Denied(Exception):
    pass


def require(succeeded, operation):
    if not succeeded:
        raise Denied(operation)


def release(*keys):
    for key in keys:
        require(client.script(RELEASE, key), "release")


def run_cycle(key):
    require(client.acquire(key), "acquire")
    release(key)
    for prefix, atomic in (key, False), ("{" + key + "}", True):
        keys = [prefix + ":a", prefix + ":b"]
        require(list(map(bool, client.acquire_all(keys, atomic))) == [True, True], "batch")
        release(*keys)
    require(client.acquire(key + ":wait", 100) and client.acquire(key + ":wait"), "wait")
    release(key + ":wait")


client = {"redis-py": RedisPy, "valkey-glide": Glide}[NAME]()
held = NAME + ":held"
require(client.acquire(held), "acquire")
for cycle in itertools.count():
    try:
        if client.exists("finish"):
            break
        run_cycle(f"{NAME}:{cycle}")
        print(NAME, "ok", flush=True)
    except (Denied, *client.errors) as error:
        print(NAME, "error", repr(error), flush=True)
    time.sleep(0.05)
require(client.script(EXTEND, held), "extend")
release(held)
print(NAME, "done", flush=True)
