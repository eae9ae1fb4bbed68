package locks.plain;

import io.lettuce.core.RedisClient;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;

/** Lettuce with default settings. libraries_backend_outage_clients_test.go describes the protocol. */
public final class BackendOutage {
    private BackendOutage() {
    }

    public static void main(String[] args) {
        String address = System.getenv("ADDRESS");
        String name = System.getenv("MASTER_NAME");
        String url = name.isEmpty() ? "redis://" + address : "redis-sentinel://" + address + "#" + name;
        try (RedisClient client = RedisClient.create(url)) {
            var commands = client.connect().async();
            var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            input.lines().forEach(member -> commands.sadd(System.getenv("KEY"), member)
                .whenComplete((added, error) -> System.out.println(error == null ? "ok" : "error " + error)));
        }
    }
}
