package locks.redisson;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** A worker on the manual's Sentinel configuration. failover_proxy_failure_workers_test.go describes the protocol. */
public final class Worker implements Runnable {
    private static final Path SIGNALS = Path.of(System.getenv("SIGNALS"));
    private static final long HOLD_MS = Long.parseLong(System.getenv("HOLD_MS"));
    private static final long PAUSE_MS = Long.parseLong(System.getenv("PAUSE_MS"));

    private final String name;
    private final RLock lock;

    private Worker(RedissonClient redis, String name) {
        this.name = name;
        this.lock = redis.getLock(name);
    }

    public static void main(String[] names) {
        Config config = new Config();
        config.useSentinelServers()
                .setMasterName("mymaster")
                .setPassword(System.getenv("PASSWORD"))
                .setCheckSentinelsList(false)
                .addSentinelAddress(("redis://" + System.getenv("SENTINELS").replace(",", ",redis://")).split(","));
        RedissonClient redis = Redisson.create(config);
        for (String name : names) {
            new Thread(new Worker(redis, name)).start();
        }
    }

    @Override
    public void run() {
        while (!Files.exists(SIGNALS.resolve("finish"))) {
            cycle();
        }
        report("done");
    }

    private void cycle() {
        boolean isHolder = name.contains("holder");
        boolean held = acquire();
        if (isHolder) {
            obeyStop(held);
        }
        if (held) {
            sleep(HOLD_MS);
            release();
        }
        sleep(PAUSE_MS);
        if (!isHolder) {
            obeyStop(false);
        }
    }

    private boolean acquire() {
        try {
            boolean held = lock.tryLock();
            report("ok");
            return held;
        } catch (RuntimeException e) {
            report("error in acquire: " + e);
            return false;
        }
    }

    private void release() {
        long began = System.nanoTime();
        try {
            lock.unlock();
        } catch (RuntimeException e) {
            report("error in release: " + e);
        }
        report("release took " + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began) + "ms");
    }

    private void obeyStop(boolean held) {
        Path stop = SIGNALS.resolve("stop");
        if (Files.exists(stop)) {
            report(held ? "stopped with the lock" : "stopped without the lock");
        }
        while (Files.exists(stop)) {
            sleep(10);
        }
    }

    private void report(String event) {
        System.out.println(name + " " + event);
    }

    private static void sleep(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
