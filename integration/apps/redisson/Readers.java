import java.util.ArrayList;
import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Holds read locks through each proxy until the key "stop" exists, and checks that no writer gets one.
 * Counts its checks in the key "uses". All timeouts are Redisson's defaults.
 */
public final class Readers {
    private static final int LOCKS = 20;

    private Readers() {
    }

    public static void main(String[] addresses) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            System.exit(1);
        });
        List<RedissonClient> clients = new ArrayList<>();
        for (String address : addresses) {
            Config config = new Config();
            config.useSingleServer().setAddress("redis://" + address);
            clients.add(Redisson.create(config));
        }
        List<RLock> held = new ArrayList<>();
        for (int i = 0; i < LOCKS; i++) {
            held.add(clients.get(i % clients.size()).getReadWriteLock("lock:doc:" + i).readLock());
        }
        held.forEach(RLock::lock);
        for (int i = 0; !clients.get(0).getBucket("stop").isExists(); i++) {
            visit(clients.get((i + 1) % clients.size()), "lock:doc:" + i % LOCKS);
            Thread.sleep(20);
        }
        held.forEach(RLock::unlock);
        System.exit(0);
    }

    private static void visit(RedissonClient client, String name) {
        // This release deletes the lock unless it finds the other reader's key, whose name it computes.
        RLock reader = client.getReadWriteLock(name).readLock();
        reader.lock();
        reader.unlock();
        if (client.getReadWriteLock(name).writeLock().tryLock()) {
            throw new IllegalStateException("a writer got " + name + ", which a reader holds");
        }
        client.getAtomicLong("uses").incrementAndGet();
    }
}
