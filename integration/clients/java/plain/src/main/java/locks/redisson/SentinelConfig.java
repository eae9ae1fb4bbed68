package locks.redisson;

import org.redisson.config.Config;
import org.redisson.config.ReadMode;

/** The configuration in docs/clients.md. A test compares the two. */
final class SentinelConfig {
    private SentinelConfig() {}

    static Config of(String[] sentinels, String password, String clientName) {
        Config config = new Config();
        config.setPassword(password);
        config.useSentinelServers()
                .setMasterName("mymaster")
                .setClientName(clientName)
                .setReadMode(ReadMode.MASTER)
                .setCheckSentinelsList(false)
                .addSentinelAddress(sentinels);
        return config;
    }
}
