import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Contends for read-write and fenced locks until the key "stop" exists. Counts its rounds in the key "uses". */
public final class Contend {
    private static final int WRITER = 1000;
    private static final AtomicInteger INSIDE = new AtomicInteger();
    private static final AtomicLong LAST_TOKEN = new AtomicLong();

    private Contend() {
    }

    public static void main(String[] addresses) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.exit(1);
        });
        List<RLock> held = new ArrayList<>();
        List<Thread> workers = new ArrayList<>();
        for (String address : addresses) {
            Config config = new Config();
            config.useSingleServer().setAddress("redis://" + address).setConnectionMinimumIdleSize(2).setTimeout(60_000);
            RedissonClient client = Redisson.create(config);
            held.add(client.getReadWriteLock("lock:held").readLock());
            workers.addAll(List.of(new Thread(() -> work(client)), new Thread(() -> work(client))));
        }
        held.forEach(RLock::lock);
        workers.forEach(Thread::start);
        for (Thread worker : workers) {
            worker.join();
        }
        held.forEach(RLock::unlock);
        System.exit(0);
    }

    private static void work(RedissonClient client) {
        RFencedLock fenced = client.getFencedLock("lock:order");
        while (!client.getBucket("stop").isExists()) {
            use(client, client.getReadWriteLock("lock:catalog").readLock(), 1);
            use(client, client.getReadWriteLock("lock:catalog").writeLock(), WRITER);
            long token = fenced.lockAndGetToken();
            check(LAST_TOKEN.getAndSet(token) < token, "fencing tokens increase");
            fenced.unlock();
            // This release deletes the lock unless it finds the other readers' keys, whose names it computes.
            RLock reader = client.getReadWriteLock("lock:held").readLock();
            reader.lock();
            reader.unlock();
            check(!client.getReadWriteLock("lock:held").writeLock().tryLock(), "renewed read locks exclude a writer");
        }
    }

    private static void use(RedissonClient client, RLock lock, int weight) {
        lock.lock();
        check(INSIDE.addAndGet(weight) <= WRITER, "a writer is alone");
        client.getAtomicLong("uses").incrementAndGet();
        INSIDE.addAndGet(-weight);
        lock.unlock();
    }

    private static void check(boolean ok, String expected) {
        if (!ok) {
            throw new IllegalStateException("expected that " + expected);
        }
    }
}
