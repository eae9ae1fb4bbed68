package locks.redisson;

import java.util.ArrayList;
import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Clients that each hold one lock, which only the watchdog renews. The arguments are an address, "single" or "sentinel",
 * the lease in milliseconds or 0 for the default, and the names of the locks. It prints "holding" once it has them all.
 */
public final class Holders {
    private Holders() {}

    public static void main(String[] args) throws InterruptedException {
        List<String> names = List.of(args).subList(3, args.length);
        List<RedissonClient> clients = new ArrayList<>();
        while (clients.size() < names.size()) {
            clients.add(Redisson.create(configure("redis://" + args[0], args[1], Long.parseLong(args[2]))));
        }
        // The acquires are spread over the watchdog's period, so that a fault meets it in every phase.
        long period = clients.get(0).getConfig().getLockWatchdogTimeout() / 3;
        for (int i = 0; i < names.size(); i++) {
            clients.get(i).getLock(names.get(i)).lock();
            Thread.sleep(period / names.size());
        }
        System.out.println("holding");
        Thread.currentThread().join();
    }

    private static Config configure(String address, String mode, long lease) {
        String password = System.getenv("PASSWORD");
        Config config = new Config().setThreads(1).setNettyThreads(2); // many clients share this process
        if (lease > 0) {
            config.setLockWatchdogTimeout(lease);
        }
        if (mode.equals("sentinel")) {
            config.useSentinelServers()
                    .setMasterName("mymaster")
                    .setPassword(password)
                    .setCheckSentinelsList(false)
                    .addSentinelAddress(address);
        } else {
            config.useSingleServer().setPassword(password).setAddress(address);
        }
        return config;
    }
}
