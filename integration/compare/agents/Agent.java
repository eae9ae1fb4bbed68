import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import java.util.function.Function;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisNode;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;

/** Runs Redisson, ShedLock and Spring Integration. ../agent.go describes the protocol. */
public final class Agent {
    /** tryLock returns the function that releases the lock, or nothing if it was denied. */
    private record Client(Function<String, Optional<Runnable>> tryLock, Runnable close) { }

    private static final Map<String, Client> CLIENTS = new ConcurrentHashMap<>();

    private Optional<Runnable> unlock = Optional.empty();

    public static void main(String[] args) throws IOException {
        ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        listener.bind(UnixDomainSocketAddress.of(args[0]), 1024);
        while (true) {
            SocketChannel connection = listener.accept();
            new Thread(() -> new Agent().serve(connection)).start();
        }
    }

    private void serve(SocketChannel connection) {
        try (connection) {
            BufferedReader in = new BufferedReader(Channels.newReader(connection, StandardCharsets.UTF_8));
            PrintWriter out = new PrintWriter(Channels.newWriter(connection, StandardCharsets.UTF_8), true);
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                out.println(answer(line.split(" ")));
            }
        } catch (IOException e) {
            e.printStackTrace();
        }
    }

    private String answer(String[] words) {
        try {
            return run(words) ? "yes" : "no";
        } catch (RuntimeException e) {
            Throwable cause = e;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            return "error " + cause.toString().replaceAll("\\s+", " ");
        }
    }

    private boolean run(String[] words) {
        switch (words[0]) {
            case "open":
                Duration ttl = Duration.ofMillis(Long.parseLong(words[3]));
                CLIENTS.put(words[1], open(words[2], ttl, words[4], List.of(words[5].split(","))));
                return true;
            case "acquire":
                unlock = CLIENTS.get(words[1]).tryLock().apply(words[2]);
                return unlock.isPresent();
            case "release":
                return release();
            case "close":
                CLIENTS.remove(words[1]).close().run();
                return true;
            default:
                throw new IllegalArgumentException("unknown request " + words[0]);
        }
    }

    private boolean release() {
        try {
            unlock.orElseThrow().run();
            return true;
        } catch (IllegalMonitorStateException | ConcurrentModificationException notHeld) {
            return false; // from Redisson and Spring Integration; ShedLock does not notice
        }
    }

    private static Client open(String library, Duration ttl, String mode, List<String> addresses) {
        if (library.equals("redisson")) {
            RedissonClient redisson = openRedisson(ttl, mode, addresses);
            return new Client(key -> tryLock(redisson.getLock(key)), redisson::shutdown);
        }
        LettuceConnectionFactory lettuce = configureLettuce(mode, addresses);
        lettuce.afterPropertiesSet();
        if (library.equals("spring")) {
            RedisLockRegistry registry = new RedisLockRegistry(lettuce, "registry", ttl);
            return new Client(key -> tryLock(registry.obtain(key)), () -> {
                registry.destroy();
                lettuce.destroy();
            });
        }
        RedisLockProvider provider = library.equals("shedlock-safe")
                ? new RedisLockProvider.Builder(lettuce).safeUpdate(true).build()
                : new RedisLockProvider(lettuce);
        return new Client(
                key -> provider.lock(new LockConfiguration(Instant.now(), key, ttl, Duration.ZERO)).map(lock -> lock::unlock),
                lettuce::destroy);
    }

    private static Optional<Runnable> tryLock(Lock lock) {
        return lock.tryLock() ? Optional.of(lock::unlock) : Optional.empty();
    }

    private static RedissonClient openRedisson(Duration ttl, String mode, List<String> addresses) {
        String[] urls = addresses.stream().map(address -> "redis://" + address).toArray(String[]::new);
        Config config = new Config().setLockWatchdogTimeout(ttl.toMillis());
        switch (mode) {
            case "sentinel":
                config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(urls);
                break;
            case "cluster":
                config.useClusterServers().addNodeAddress(urls);
                break;
            default:
                config.useSingleServer().setAddress(urls[0]);
        }
        return Redisson.create(config);
    }

    private static LettuceConnectionFactory configureLettuce(String mode, List<String> addresses) {
        List<RedisNode> nodes = addresses.stream().map(RedisNode::fromString).toList();
        switch (mode) {
            case "sentinel":
                RedisSentinelConfiguration sentinels = new RedisSentinelConfiguration().master("mymaster");
                sentinels.setSentinels(nodes);
                return new LettuceConnectionFactory(sentinels);
            case "cluster":
                return new LettuceConnectionFactory(new RedisClusterConfiguration(addresses));
            default:
                return new LettuceConnectionFactory(nodes.get(0).getHost(), nodes.get(0).getPort());
        }
    }
}
