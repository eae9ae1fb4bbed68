// ioredis and node-redis in Cluster mode. ../../e2e/failover_cluster_clients_test.go describes the protocol.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import { createCluster } from 'redis6';
import { EXTEND, RELEASE } from './adapters/scripts.js';

const TTL = 600000;
const urls = process.env.NODES.split(',').map((node) => `redis://${node}`);
const password = process.env.PASSWORD;

function ioredis() {
  const client = new Redis.Cluster(urls, { redisOptions: { password } });
  const acquire = (key, ttl = TTL, on = client) => on.set(key, 'token', 'PX', ttl, 'NX');
  const batch = (begin) => async (keys) => {
    const queue = begin();
    for (const key of keys) acquire(key, TTL, queue);
    return (await queue.exec()).map(([error, reply]) => error ?? reply);
  };
  return {
    client,
    acquire,
    script: (text, key) => client.eval(text, 1, key, 'token', TTL),
    pipeline: batch(() => client.pipeline()),
    transaction: batch(() => client.multi()),
  };
}

function nodeRedis() {
  const client = createCluster({ rootNodes: urls.map((url) => ({ url })), defaults: { password } });
  const acquire = (key, ttl = TTL, on = client) => on.set(key, 'token', { NX: true, PX: ttl });
  return {
    client,
    connected: client.connect(),
    acquire,
    script: (text, key) => client.eval(text, { keys: [key], arguments: ['token', `${TTL}`] }),
    pipeline: (keys) => Promise.all(keys.map((key) => acquire(key))),
    transaction: (keys) => keys.reduce((queue, key) => acquire(key, TTL, queue), client.multi()).exec(),
  };
}

async function runCycle(redis, key) {
  const release = async (name) => assert.equal(await redis.script(RELEASE, name), 1);
  assert.equal(await redis.acquire(key), 'OK');
  await release(key);
  const keys = [`{${key}}:a`, `{${key}}:b`]; // ioredis sends a pipeline to one node
  for (const batch of [redis.pipeline, redis.transaction]) {
    assert.deepEqual(await batch(keys), ['OK', 'OK']);
    for (const name of keys) await release(name);
  }
  assert.equal(await redis.acquire(`${key}:wait`, 100), 'OK');
  assert.equal(await redis.acquire(`${key}:wait`), 'OK');
  await release(`${key}:wait`);
}

async function run(name, redis) {
  const report = (event) => console.log(name, event.replaceAll('\n', ' '));
  redis.client.on('error', (error) => report(`event ${error}`)); // no command has failed
  await redis.connected;
  assert.equal(await redis.acquire(`${name}:held`), 'OK');
  for (let cycle = 0; ; cycle++) {
    try {
      if (await redis.client.exists('finish')) break;
      await runCycle(redis, `${name}:${cycle}`);
      report('ok');
    } catch (error) {
      report(`error ${error}`);
    }
    await sleep(50);
  }
  assert.equal(await redis.script(EXTEND, `${name}:held`), 1);
  assert.equal(await redis.script(RELEASE, `${name}:held`), 1);
  report('done');
}

await Promise.all([run('ioredis', ioredis()), run('node-redis', nodeRedis())]);
process.exit();
