import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's locks beside a map and a queue. With BACKEND_URL, the locks must survive a flush. */
public final class App {
    private App() {
    }

    public static void main(String[] args) {
        try {
            run(connect("REDIS_URL"));
        } catch (RuntimeException e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static void run(RedissonClient client) {
        int id = ThreadLocalRandom.current().nextInt(1_000_000);
        List<RLock> locks = List.of(
                client.getLock("order:" + id), client.getFairLock("checkout"), client.getReadWriteLock("catalog").writeLock());
        locks.forEach(lock -> lock.lock(10, TimeUnit.MINUTES));
        client.getMap("stock").put("apples", id);
        client.getQueue("mails").add("sold");
        check(client.getMap("stock").get("apples").equals(id) && "sold".equals(client.getQueue("mails").poll()), "data is stored");
        if (System.getenv("BACKEND_URL") != null) {
            connect("BACKEND_URL").getKeys().flushall();
        }
        for (RLock lock : locks) {
            check(!CompletableFuture.supplyAsync(lock::tryLock).join(), lock.getName() + " is held");
            lock.unlock();
            check(!lock.isLocked(), lock.getName() + " is released");
        }
    }

    private static RedissonClient connect(String variable) {
        Config config = new Config();
        config.useSingleServer().setAddress(System.getenv(variable)).setConnectionMinimumIdleSize(1).setTimeout(60_000);
        return Redisson.create(config);
    }

    private static void check(boolean ok, String expected) {
        if (!ok) {
            throw new IllegalStateException("expected that " + expected);
        }
    }
}
