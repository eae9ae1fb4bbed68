<?php

declare(strict_types=1);

function connect(string $variable): Redis
{
    $url = parse_url(getenv($variable));
    $redis = new Redis();
    $redis->connect($url['host'], $url['port']);
    return $redis;
}

function flushBackend(): void
{
    if (getenv('BACKEND_URL')) {
        check(connect('BACKEND_URL')->flushAll(), 'the backend is flushed');
    }
}

function check(bool $ok, string $expected): void
{
    if (!$ok) {
        throw new LogicException("expected that $expected");
    }
}
