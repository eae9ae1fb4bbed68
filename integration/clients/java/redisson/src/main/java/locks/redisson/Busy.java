package locks.redisson;

import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;

/** Busy threads on the manual's Sentinel configuration. failover_sentinel_redisson_test.go describes the protocol. */
public final class Busy {
    private Busy() {}

    public static void main(String[] threads) {
        String[] sentinels = System.getenv("SENTINELS").split(",");
        String password = System.getenv("PASSWORD");
        RedissonClient redis = Redisson.create(SentinelConfig.of(sentinels, password, "busy"));
        redis.getLock("lock:watched").lock();
        for (String name : threads) {
            new Thread(() -> run(redis, name)).start();
        }
    }

    private static void run(RedissonClient redis, String name) {
        for (int failures = 0; ; failures++) {
            try {
                while (true) {
                    cycle(redis, name.split("-")[0], "lock:" + name + ":" + failures);
                    System.out.println(name + " ok");
                }
            } catch (RuntimeException | InterruptedException e) {
                System.out.println(name + " error " + e);
            }
        }
    }

    private static void cycle(RedissonClient redis, String kind, String key) throws InterruptedException {
        switch (kind) {
            case "plain" -> cycle(redis.getLock(key));
            case "fair" -> cycle(redis.getFairLock(key));
            case "fenced" -> cycle(redis.getFencedLock(key));
            case "spin" -> cycle(redis.getSpinLock(key));
            case "read" -> cycle(redis.getReadWriteLock(key).readLock());
            case "write" -> cycle(redis.getReadWriteLock(key).writeLock());
            case "semaphore" -> cycle(redis.getSemaphore(key));
            case "permit" -> cycle(redis.getPermitExpirableSemaphore(key));
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private static void cycle(RLock lock) {
        require(lock.tryLock(), "denied");
        lock.unlock();
        require(lock.getHoldCount() == 0, "still held after its release");
    }

    private static void cycle(RSemaphore semaphore) {
        semaphore.trySetPermits(1);
        require(semaphore.tryAcquire(), "denied");
        semaphore.release();
        require(semaphore.availablePermits() == 1, "wrong number of permits");
    }

    private static void cycle(RPermitExpirableSemaphore semaphore) throws InterruptedException {
        semaphore.trySetPermits(1);
        String permit = semaphore.tryAcquire(0, 10, TimeUnit.MINUTES);
        require(permit != null, "denied");
        semaphore.release(permit);
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            throw new IllegalStateException(problem);
        }
    }
}
