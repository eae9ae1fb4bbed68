package locks.redisson;

import org.redisson.config.Config;
import org.redisson.config.ReadMode;

/** The configuration in docs/clients.md, for Redisson 3, which has no Config.setPassword. */
final class SentinelConfig {
    private SentinelConfig() {}

    static Config of(String[] sentinels, String password, String clientName) {
        Config config = new Config();
        config.useSentinelServers()
                .setPassword(password)
                .setMasterName("mymaster")
                .setClientName(clientName)
                .setReadMode(ReadMode.MASTER)
                .setCheckSentinelsList(false)
                .addSentinelAddress(sentinels);
        return config;
    }
}
