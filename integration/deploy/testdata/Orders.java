import java.net.InetAddress;
import java.util.concurrent.atomic.AtomicInteger;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.RedisException;
import org.redisson.config.Config;
import org.redisson.config.ReadMode;

/** The walk-through's Redisson service. walkthrough_services_test.go describes its output. */
public final class Orders {
    private static final AtomicInteger INSIDE = new AtomicInteger();

    private Orders() {}

    public static void main(String[] args) throws Exception {
        String password = args[0];
        // CONNECTION
        RLock held = redisson.getLock("lock:shipping");
        held.lock();
        for (int i = 0; i < 2; i++) {
            new Thread(() -> repeat(() -> contend(redisson))).start();
        }
        repeat(() -> {
            require(held.isHeldByCurrentThread(), "lost lock");
            System.out.println("holding");
        });
    }

    private static void contend(RedissonClient redisson) {
        RLock lock = redisson.getLock("lock:stock:4711");
        lock.lock();
        require(INSIDE.incrementAndGet() == 1, "two holders");
        pause();
        INSIDE.decrementAndGet();
        lock.unlock();
        redisson.getBucket("page:orders").set("cached");
        redisson.getBucket("page:orders").get();
        System.out.println("cycle");
    }

    private static void repeat(Runnable work) {
        while (true) {
            try {
                work.run();
            } catch (RedisException | IllegalMonitorStateException e) {
                System.out.println("error " + e);
            }
            pause();
        }
    }

    private static void pause() {
        try {
            Thread.sleep(100);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            System.out.println("FAILED " + problem);
            System.exit(1);
        }
    }
}
