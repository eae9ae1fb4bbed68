// ioredis in Sentinel mode. ../../e2e/failover_sentinel_clients_test.go describes the protocol.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import { EXTEND, RELEASE } from './adapters/scripts.js';

const sentinels = process.env.SENTINELS.split(',').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});
const client = new Redis({ sentinels, name: 'mymaster', password: process.env.PASSWORD });
const report = (event) => console.log('ioredis', event);
client.on('error', (error) => report(`error ${error}`));

const acquire = async (key) => assert.equal(await client.set(key, 'token', 'PX', 600000, 'NX'), 'OK');
const release = async (key) => assert.equal(await client.eval(RELEASE, 1, key, 'token'), 1);

await acquire('ioredis:held');
for (let cycle = 0; ; cycle++) {
  try {
    if (await client.exists('finish')) break;
    await acquire(`ioredis:${cycle}`);
    await release(`ioredis:${cycle}`);
    report('ok');
  } catch (error) {
    report(`error ${error}`);
  }
  await sleep(Number(process.env.PAUSE_MS));
}
assert.equal(await client.eval(EXTEND, 1, 'ioredis:held', 'token', 600000), 1);
await release('ioredis:held');
report('done');
client.disconnect();
