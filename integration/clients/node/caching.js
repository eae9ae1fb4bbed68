// Client-side caching in node-redis. ../../e2e/libraries_caching_test.go describes the protocol.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient, createCluster, createSentinel } from 'redis6';

const url = `redis://${process.env.ADDRESS}`;
const [host, port] = process.env.ADDRESS.split(':');
const options = { RESP: 3, clientSideCache: { ttl: 0, maxEntries: 0 } };
const connect = {
  plain: () => createClient({ url, ...options }),
  cluster: () => createCluster({ rootNodes: [{ url }], ...options }),
  sentinel: () => createSentinel({ name: 'mymaster', sentinelRootNodes: [{ host, port: Number(port) }], ...options }),
};

const client = connect[process.env.PORT]();
await client.connect();
for (let i = 0; i < 200; i++) {
  assert.equal(await client.get('user'), 'old');
  assert.equal(await client.get('lock:a'), 'old');
}
console.log('node-redis cached');
while ((await client.get('user')) !== 'new' || (await client.get('lock:a')) !== null) await sleep(10);
console.log('node-redis done');
process.exit();
