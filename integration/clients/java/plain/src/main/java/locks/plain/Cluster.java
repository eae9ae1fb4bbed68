package locks.plain;

import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.redisson.Redisson;
import org.redisson.api.BatchOptions;
import org.redisson.api.BatchOptions.ExecutionMode;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.params.SetParams;

/**
 * Jedis, Lettuce and Redisson in Cluster mode, in which only Redisson has transactions.
 * failover_cluster_clients_test.go describes the protocol.
 */
public final class Cluster {
    private static final List<String> NODES = List.of(System.getenv("NODES").split(","));
    private static final String PASSWORD = System.getenv("PASSWORD");
    private static final long TTL_MS = 600_000;

    /** Each operation takes a key. "more" is the rest of a cycle: batches and a wait. */
    private record Client(
            Predicate<String> exists,
            Predicate<String> acquire,
            Predicate<String> extend,
            Predicate<String> release,
            Consumer<String> more) {}

    private Cluster() {}

    public static void main(String[] args) {
        new Thread(() -> run("jedis", jedis())).start();
        new Thread(() -> run("lettuce", lettuce())).start();
        new Thread(() -> run("redisson", redisson())).start();
    }

    private static void run(String name, Client client) {
        String held = name + ":held";
        require(client.acquire.test(held), "acquire");
        for (int cycle = 0; ; cycle++) {
            try {
                if (client.exists.test("finish")) {
                    break;
                }
                String key = name + ":" + cycle;
                require(client.acquire.test(key) && client.release.test(key), "lock");
                client.more.accept(key);
                System.out.println(name + " ok");
            } catch (RuntimeException e) {
                System.out.println(name + " error " + e);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(50));
        }
        require(client.extend.test(held), "extend");
        require(client.release.test(held), "release");
        System.out.println(name + " done");
    }

    private static void require(boolean succeeded, String operation) {
        if (!succeeded) {
            throw new IllegalStateException(operation + " denied");
        }
    }

    /** A client of SET NX and scripts. "pipeline" acquires two keys. */
    private static Client plain(
            Predicate<String> exists,
            BiPredicate<String, Long> set,
            BiPredicate<String, String> script,
            BiPredicate<String, String> pipeline) {
        Predicate<String> acquire = key -> set.test(key, TTL_MS);
        Predicate<String> release = key -> script.test(Scripts.RELEASE, key);
        return new Client(exists, acquire, key -> script.test(Scripts.EXTEND, key), release, key -> {
            require(pipeline.test(key + ":a", key + ":b") && release.test(key + ":a") && release.test(key + ":b"), "pipeline");
            require(set.test(key + ":wait", 100L) && acquire.and(release).test(key + ":wait"), "wait");
        });
    }

    private static Client jedis() {
        var redis = RedisClusterClient.builder()
                .nodes(Set.copyOf(NODES.stream().map(HostAndPort::from).toList()))
                .clientConfig(DefaultJedisClientConfig.builder().password(PASSWORD).build())
                .build();
        return plain(
                redis::exists,
                (key, ttl) -> redis.set(key, "token", SetParams.setParams().nx().px(ttl)) != null,
                (text, key) -> redis.eval(text, 1, key, "token", "" + TTL_MS).equals(1L),
                (a, b) -> {
                    try (var pipeline = redis.pipelined()) {
                        var first = pipeline.set(a, "token", SetParams.setParams().nx().px(TTL_MS));
                        var second = pipeline.set(b, "token", SetParams.setParams().nx().px(TTL_MS));
                        pipeline.sync();
                        return first.get() != null && second.get() != null;
                    }
                });
    }

    private static Client lettuce() {
        // With the default timeout, a command for a dead node waits for a minute.
        var uris = NODES.stream().map(node -> RedisURI.create("redis://" + PASSWORD + "@" + node + "?timeout=5s"));
        var connection = io.lettuce.core.cluster.RedisClusterClient.create(uris.toList()).connect();
        var redis = connection.sync();
        return plain(
                key -> redis.exists(key) == 1,
                (key, ttl) -> redis.set(key, "token", SetArgs.Builder.nx().px(ttl)) != null,
                (text, key) -> redis.<Boolean>eval(text, ScriptOutputType.BOOLEAN, new String[] {key}, "token", "" + TTL_MS),
                (a, b) -> {
                    var first = connection.async().set(a, "token", SetArgs.Builder.nx().px(TTL_MS));
                    var second = connection.async().set(b, "token", SetArgs.Builder.nx().px(TTL_MS));
                    return first.thenCombine(second, (x, y) -> x != null && y != null).toCompletableFuture().join();
                });
    }

    private static Client redisson() {
        var config = new Config().setPassword(PASSWORD).setLockWatchdogTimeout(TTL_MS);
        NODES.forEach(node -> config.useClusterServers().addNodeAddress("redis://" + node));
        var redis = Redisson.create(config);
        Predicate<String> lock = key -> redis.getLock(key).tryLock();
        BiPredicate<String, Integer> unlockTo = (key, holds) -> {
            redis.getLock(key).unlock();
            return redis.getLock(key).getHoldCount() == holds;
        };
        // Reentering a lock resets its TTL.
        Predicate<String> extend = lock.and(key -> unlockTo.test(key, 1));
        return new Client(key -> redis.getBucket(key).isExists(), lock, extend, key -> unlockTo.test(key, 0), key -> {
            batch(redis, ExecutionMode.IN_MEMORY, key);
            batch(redis, ExecutionMode.IN_MEMORY_ATOMIC, "{" + key + "}");
            handOver(redis.getLock(key + ":handover"));
        });
    }

    private static void batch(RedissonClient redis, ExecutionMode mode, String prefix) {
        var keys = List.of(prefix + ":a", prefix + ":b");
        var batch = redis.createBatch(BatchOptions.defaults().executionMode(mode));
        keys.forEach(key -> batch.getBucket(key).setIfAbsentAsync("token", Duration.ofMillis(TTL_MS)));
        require(batch.execute().getResponses().equals(List.of(true, true)), mode.toString());
        keys.forEach(key -> require(redis.getBucket(key).delete(), "release"));
    }

    /** The waiter gives up long before the lock expires, so it needs the release's message. */
    private static void handOver(RLock lock) {
        final long holder = 1;
        final long waiter = 2;
        require(lock.tryLockAsync(holder).toCompletableFuture().join(), "acquire");
        var waiting = lock.tryLockAsync(15_000, TTL_MS, TimeUnit.MILLISECONDS, waiter).toCompletableFuture();
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(100));
        lock.unlockAsync(holder).toCompletableFuture().join();
        if (!waiting.join()) {
            throw new IllegalStateException(lock.isLocked() ? "the lock is stuck" : "the waiter missed the release");
        }
        lock.unlockAsync(waiter).toCompletableFuture().join();
    }
}
