<?php

// phpredis in Cluster mode, which has no pipelines. ../../e2e/failover_cluster_clients_test.go describes the protocol.

declare(strict_types=1);

require __DIR__ . '/Scripts.php';

const TTL = 600000;

function connect(): RedisCluster
{
    return new RedisCluster(null, explode(',', getenv('NODES')), 5, 10, false, getenv('PASSWORD'));
}

function check(bool $succeeded, string $operation): void
{
    if (!$succeeded) {
        throw new RuntimeException("$operation denied");
    }
}

function acquire(RedisCluster $redis, string $key, int $ttl = TTL): RedisCluster|bool
{
    return $redis->set($key, 'token', ['nx', 'px' => $ttl]);
}

function release(RedisCluster $redis, string ...$keys): void
{
    foreach ($keys as $key) {
        check($redis->eval(Scripts::RELEASE, [$key, 'token'], 1) === 1, 'release');
    }
}

function runCycle(RedisCluster $redis, string $key): void
{
    check(acquire($redis, $key), 'acquire');
    release($redis, $key);
    [$a, $b] = ['{' . $key . '}:a', '{' . $key . '}:b'];
    check(acquire(acquire($redis->multi(), $a), $b)->exec() === [true, true], 'transaction');
    release($redis, $a, $b);
    check(acquire($redis, "$key:wait", 100) && acquire($redis, "$key:wait"), 'wait');
    release($redis, "$key:wait");
}

check(acquire(connect(), 'phpredis:held'), 'acquire');
for ($cycle = 0; ; $cycle++) {
    try {
        $redis = connect(); // as in a web application; docs/cluster.md has the limits of a long-lived object
        if ($redis->exists('finish')) {
            break;
        }
        runCycle($redis, "phpredis:$cycle");
        echo "phpredis ok\n";
    } catch (RedisClusterException | RedisException | RuntimeException $e) {
        echo "phpredis error {$e->getMessage()}\n";
    }
    usleep(50000);
}
check($redis->eval(Scripts::EXTEND, ['phpredis:held', 'token', TTL], 1) === 1, 'extend');
release($redis, 'phpredis:held');
echo "phpredis done\n";
