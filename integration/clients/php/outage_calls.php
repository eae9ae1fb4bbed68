<?php

// Prints what each call of phpredis throws or returns on a server without a quorum: outage_calls.php HOST PORT.

declare(strict_types=1);

$redis = new Redis();
$redis->connect($argv[1], (int) $argv[2]);
$calls = [
    'set' => fn () => $redis->set('job', 'token', ['nx', 'ex' => 100]),
    'get' => fn () => $redis->get('job'),
    'incr' => fn () => $redis->incr('attempts'),
    'eval' => fn () => $redis->eval('return redis.call("del", KEYS[1])', ['job'], 1),
];

foreach ($calls as $name => $call) {
    try {
        $result = json_encode($call());
        echo "$name returned $result\n";
    } catch (RedisException $e) {
        echo "$name threw {$e->getMessage()}\n";
    }
}
