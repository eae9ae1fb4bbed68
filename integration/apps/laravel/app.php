<?php

declare(strict_types=1);

// Laravel's cache, locks, sessions, rate limits and queue with one REDIS_URL.

use Illuminate\Cache\RateLimiter;
use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;
use Illuminate\Session\CacheBasedSessionHandler;

error_reporting(E_ALL & ~E_DEPRECATED); // Debian's libraries are older than its PHP
ini_set('display_errors', 'stderr');
foreach (['Cache', 'Queue', 'Redis', 'Session'] as $part) {
    require "Illuminate/$part/autoload.php";
}

final class Shop
{
    public readonly RedisManager $redis;
    public readonly Repository $cache;
    public readonly RedisQueue $queue;

    public function __construct()
    {
        $app = new Container();
        $app->instance(self::class, $this);
        $this->redis = new RedisManager($app, 'phpredis', ['default' => ['url' => getenv('REDIS_URL')], 'options' => ['prefix' => 'shop_']]);
        $this->cache = new Repository(new RedisStore($this->redis, 'cache:'));
        $this->queue = new RedisQueue($this->redis, 'default', 'default', 60, 1);
        $this->queue->setContainer($app);
    }
}

final class Sell
{
    public function __construct(private Shop $shop)
    {
    }

    public function fire(Job $job): void
    {
        $cache = $this->shop->cache;
        $cache->lock('lock:stock', 30)->block(60, fn () => $cache->put('sold', $cache->get('sold') + 1));
        $job->delete();
    }
}

function same(mixed $want, mixed $got): void
{
    if ($got !== $want) {
        throw new LogicException('want ' . var_export($want, true) . ', got ' . var_export($got, true));
    }
}

const WORKERS = 3, JOBS = 60;

$workers = [];
for ($i = 0; $i < WORKERS; $i++) {
    if (($pid = pcntl_fork()) === 0) {
        for ($shop = new Shop(); ($job = $shop->queue->pop())?->getName() !== 'stop'; $job?->fire()) {
        }
        $job->delete();
        exit;
    }
    $workers[] = $pid;
}

$shop = new Shop();
$cache = $shop->cache;
$cache->put('sold', 0);
$shop->queue->bulk(array_fill(0, JOBS - 1, 'Sell@fire'));
$shop->queue->later(1, 'Sell@fire');

same('made', $cache->remember('page', 60, fn () => 'made'));
same('made', $cache->remember('page', 60, fn () => 'made again'));
$cache->tags(['a', 'b'])->put('tagged', 1, 60);
$cache->tags('a')->flush();
same(null, $cache->tags(['a', 'b'])->get('tagged'));
$session = new CacheBasedSessionHandler($cache, 5);
$session->write('visitor', 'cart');
same('cart', $session->read('visitor'));
$limiter = new RateLimiter($cache);
same([true, true, false], array_map(fn () => $limiter->attempt('mail', 2, fn () => true), range(1, 3)));
same('sent', $shop->redis->funnel('mail')->limit(1)->then(fn () => 'sent'));
same('sent', $shop->redis->throttle('sms')->allow(1)->every(60)->then(fn () => 'sent'));
same(null, $shop->redis->throttle('sms')->allow(1)->every(60)->block(0)->then(fn () => 'sent', fn () => null));

while ($cache->get('sold') < JOBS) {
    usleep(10_000);
}
$shop->queue->bulk(array_fill(0, WORKERS, 'stop'));
foreach ($workers as $pid) {
    pcntl_waitpid($pid, $status);
    same(0, $status);
}
same(JOBS, (int) $cache->get('sold'));
same(0, $shop->queue->size());

if ($backend = getenv('BACKEND_URL')) {
    $held = fn () => $shop->redis->funnel('mail')->limit(1)->then(function () use ($backend, $cache, $shop) {
        (new RedisManager(new Container(), 'phpredis', ['default' => ['url' => $backend]]))->flushall();
        return [$cache->lock('lock:stock', 30)->get(), $shop->redis->funnel('mail')->limit(1)->block(0)->then(fn () => true, fn () => false)];
    });
    same([false, false], $cache->lock('lock:stock', 300)->get($held));
}
echo "the shop works\n";
