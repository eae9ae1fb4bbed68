<?php

// Locks and caches with phpredis through two Unix sockets: socket.php PATH PATH.

declare(strict_types=1);

[$first, $second] = [new Redis(), new Redis()];
$first->pconnect($argv[1]);
$second->connect($argv[2]);
$release = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end';

echo json_encode([
    $first->set('job', 'first', ['nx', 'ex' => 100]),
    $second->set('job', 'second', ['nx', 'ex' => 100]),
    $second->eval($release, ['job', 'second'], 1),
    $first->eval($release, ['job', 'first'], 1),
    $first->set('cache', str_repeat('x', 1000000)),
    strlen($second->get('cache')),
]);
