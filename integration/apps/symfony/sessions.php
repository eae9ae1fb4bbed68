<?php

declare(strict_types=1);

// PHP sessions in phpredis, with locking. With BACKEND_URL, a session's lock must survive a flush.

require __DIR__ . '/common.php';

ini_set('session.save_handler', 'redis');
ini_set('session.save_path', str_replace('redis://', 'tcp://', getenv('REDIS_URL')));
ini_set('session.use_cookies', '0');
ini_set('redis.session.locking_enabled', '1');
ini_set('redis.session.lock_expire', '600');
set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));

for ($visitor = 0; $visitor < 3; $visitor++) {
    session_id(session_create_id());
    for ($visits = 0; $visits < 3; $visits++) {
        session_start();
        check(($_SESSION['visits'] ?? 0) === $visits, 'the session is stored');
        $_SESSION['visits'] = $visits + 1;
        session_write_close();
    }
}

session_start();
flushBackend();
$lock = 'PHPREDIS_SESSION:' . session_id() . '_LOCK';
check(!connect('REDIS_URL')->set($lock, 'another request', ['nx', 'ex' => 600]), 'an open session is locked');
session_write_close();
check(connect('REDIS_URL')->exists($lock) === 0, 'a closed session is unlocked');
