package locks.plain;

import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.Predicate;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.params.SetParams;

/** Jedis, Lettuce and Redisson in Sentinel mode. failover_sentinel_clients_test.go describes the protocol. */
public final class Failover {
    private static final List<String> SENTINELS = List.of(System.getenv("SENTINELS").split(","));
    private static final String PASSWORD = System.getenv("PASSWORD");
    private static final long PAUSE_MS = Long.parseLong(System.getenv("PAUSE_MS"));
    private static final long TTL_MS = 600_000;

    /** Each operation takes a key and reports whether it succeeded. */
    private record Client(
            Predicate<String> exists, Predicate<String> acquire, Predicate<String> extend, Predicate<String> release) {}

    private Failover() {}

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
                require(client.acquire.test(name + ":" + cycle), "acquire");
                require(client.release.test(name + ":" + cycle), "release");
                System.out.println(name + " ok");
            } catch (RuntimeException e) {
                System.out.println(name + " error " + e);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(PAUSE_MS));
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

    private static Client jedis() {
        var redis = RedisSentinelClient.builder()
                .masterName("mymaster")
                .sentinels(Set.copyOf(SENTINELS.stream().map(HostAndPort::from).toList()))
                .clientConfig(DefaultJedisClientConfig.builder().password(PASSWORD).build())
                .build();
        Function<String, Predicate<String>> script = text -> key -> redis.eval(text, 1, key, "token", "" + TTL_MS).equals(1L);
        return new Client(
                redis::exists,
                key -> redis.set(key, "token", SetParams.setParams().nx().px(TTL_MS)) != null,
                script.apply(Scripts.EXTEND),
                script.apply(Scripts.RELEASE));
    }

    private static Client lettuce() {
        String url = "redis-sentinel://" + PASSWORD + "@" + String.join(",", SENTINELS) + "#mymaster";
        var redis = RedisClient.create(url).connect().sync();
        Function<String, Predicate<String>> script =
                text -> key -> redis.<Boolean>eval(text, ScriptOutputType.BOOLEAN, new String[] {key}, "token", "" + TTL_MS);
        return new Client(
                key -> redis.exists(key) == 1,
                key -> redis.set(key, "token", SetArgs.Builder.nx().px(TTL_MS)) != null,
                script.apply(Scripts.EXTEND),
                script.apply(Scripts.RELEASE));
    }

    private static Client redisson() {
        var config = new Config().setPassword(PASSWORD).setLockWatchdogTimeout(TTL_MS);
        var servers = config.useSentinelServers().setMasterName("mymaster");
        SENTINELS.forEach(address -> servers.addSentinelAddress("redis://" + address));
        var redis = Redisson.create(config);
        Predicate<String> lock = key -> redis.getLock(key).tryLock();
        Function<Integer, Predicate<String>> unlockTo = holds -> key -> {
            redis.getLock(key).unlock();
            return redis.getLock(key).getHoldCount() == holds;
        };
        // Reentering a lock resets its TTL.
        return new Client(key -> redis.getBucket(key).isExists(), lock, lock.and(unlockTo.apply(1)), unlockTo.apply(0));
    }
}
