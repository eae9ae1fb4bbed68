package locks.plain;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import org.redisson.Redisson;
import org.redisson.api.BatchOptions;
import org.redisson.api.BatchOptions.ExecutionMode;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson on every port, before and during an outage. libraries_ports_redisson_test.go describes the protocol. */
public final class Outages {
    private static final Duration TTL = Duration.ofMinutes(10);

    private static final Map<String, BiPredicate<RedissonClient, String>> USES = Map.of(
            "command", (redis, key) -> redis.getBucket(key).setIfAbsent("t", TTL),
            "pipeline", (redis, key) -> batch(redis, key, ExecutionMode.IN_MEMORY),
            "transaction", (redis, key) -> batch(redis, key, ExecutionMode.IN_MEMORY_ATOMIC),
            "script", (redis, key) -> key.startsWith("lock") ? lock(redis, key) : redis.getAtomicLong(key).compareAndSet(0, 1),
            "subscription", Outages::hear);

    private record Client(String port, String side, RedissonClient redis) {}

    private Outages() {}

    public static void main(String[] args) throws InterruptedException {
        var clients = connectAll();
        run("before", clients);
        while (!Files.exists(Path.of(System.getenv("OUTAGE")))) {
            Thread.sleep(50);
        }
        run("during", clients);
        run("restarted", connectAll());
        System.exit(0);
    }

    /** Each side has its own client, because a pooled connection with data writes needs the backend. */
    private static List<Client> connectAll() {
        var clients = new ArrayList<Client>();
        for (String side : System.getenv("SIDES").split(",")) {
            for (String port : List.of("CLIENT", "SENTINEL", "CLUSTER")) {
                var config = new Config();
                var addresses = ("redis://" + System.getenv(port).replace(",", ",redis://")).split(",");
                switch (port) {
                    case "CLIENT" -> config.useSingleServer().setAddress(addresses[0]);
                    case "SENTINEL" -> config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(addresses);
                    default -> config.useClusterServers().addNodeAddress(addresses);
                }
                clients.add(new Client(port, side, Redisson.create(config)));
            }
        }
        return clients;
    }

    private static void run(String phase, List<Client> clients) throws InterruptedException {
        var threads = new ArrayList<Thread>();
        for (Client client : clients) {
            USES.forEach((name, use) -> threads.add(new Thread(() -> {
                String result;
                try {
                    result = use.test(client.redis, client.side + ":" + UUID.randomUUID()) ? "ok" : "wrong";
                } catch (RuntimeException e) {
                    result = "error " + (e.getCause() == null ? e : e.getCause());
                }
                System.out.println(String.join(" ", phase, client.side, client.port, name, result));
            })));
        }
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
        System.out.println("redisson " + phase);
    }

    private static boolean lock(RedissonClient redis, String prefix) {
        for (int cycle = 0; cycle < 12; cycle++) {
            var lock = redis.getLock(prefix + cycle);
            if (!lock.tryLock()) {
                return false;
            }
            lock.unlock();
            if (lock.isLocked()) {
                return false;
            }
        }
        return true;
    }

    private static boolean batch(RedissonClient redis, String key, ExecutionMode mode) {
        var batch = redis.createBatch(BatchOptions.defaults().executionMode(mode));
        batch.getBucket(key).setIfAbsentAsync("t", TTL);
        batch.getBucket(key).deleteAsync();
        return batch.execute().getResponses().equals(List.of(true, true));
    }

    private static boolean hear(RedissonClient redis, String channel) {
        var heard = new CompletableFuture<String>();
        var topic = redis.getTopic(channel);
        int listener = topic.addListener(String.class, (from, message) -> heard.complete(message));
        topic.publish("m");
        boolean right = heard.orTimeout(20, TimeUnit.SECONDS).join().equals("m");
        topic.removeListener(listener);
        return right;
    }
}
