<?php

declare(strict_types=1);

// Symfony's Lock and Semaphore beside ordinary data. With BACKEND_URL, both must survive a flush.

use Symfony\Component\Lock;
use Symfony\Component\Semaphore;

error_reporting(E_ALL & ~E_DEPRECATED); // Debian's libraries are older than its PHP
require 'Symfony/Component/Lock/autoload.php';
require 'Symfony/Component/Semaphore/autoload.php';
require __DIR__ . '/common.php';

$redis = connect('REDIS_URL');
$locks = new Lock\LockFactory(new Lock\Store\RedisStore($redis));
$semaphores = new Semaphore\SemaphoreFactory(new Semaphore\Store\RedisStore($redis));
$invoice = 'invoice-' . random_int(1, 1_000_000);

foreach ([fn () => $locks->createLock($invoice, 600), fn () => $semaphores->createSemaphore('exports', 1, 1, 600)] as $create) {
    $first = $create();
    check($first->acquire(), 'a free lock is acquired');
    $first->refresh();
    $redis->set('invoices:last', $invoice);
    check($redis->get('invoices:last') === $invoice, 'data is stored');
    flushBackend();
    check(!$create()->acquire(), 'a held lock is denied');
    $first->release();
    check($create()->acquire(), 'a released lock is acquired');
}
