// node-redis in Sentinel mode. ../../e2e/failover_sentinel_clients_test.go describes the protocol.
// The arguments are the name to report and the package. WATCH_SENTINEL sets the options
// with which the client leaves a Sentinel that hangs.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXTEND, RELEASE } from './adapters/scripts.js';

const [name, driver] = process.argv.slice(2);
const { createSentinel } = await import(driver);
const sentinelRootNodes = process.env.SENTINELS.split(',').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});
const client = createSentinel({
  name: 'mymaster',
  sentinelRootNodes,
  nodeClientOptions: { password: process.env.PASSWORD },
  sentinelClientOptions: process.env.WATCH_SENTINEL ? { pingInterval: 1000, socket: { socketTimeout: 3000 } } : {},
});
const report = (event) => console.log(name, event);
client.on('error', (error) => report(`error ${error}`));
// Version 5 dials a dead master forever, without an error, if it has asked a Sentinel that had
// not yet noticed the failure. Its output then names that master twice.
client.on('topology-change', ({ type, node }) => {
  if (type === 'MASTER_CHANGE') report(`master ${node.host}:${node.port}`);
});
await client.connect();

const acquire = async (key) => assert.equal(await client.set(key, 'token', { NX: true, PX: 600000 }), 'OK');
const release = async (key) => assert.equal(await client.eval(RELEASE, { keys: [key], arguments: ['token'] }), 1);

const held = `${name}:held`;
await acquire(held);
for (let cycle = 0; ; cycle++) {
  try {
    if (await client.exists('finish')) break;
    await acquire(`${name}:${cycle}`);
    await release(`${name}:${cycle}`);
    report('ok');
  } catch (error) {
    report(`error ${error}`);
  }
  await sleep(Number(process.env.PAUSE_MS));
}
assert.equal(await client.eval(EXTEND, { keys: [held], arguments: ['token', '600000'] }), 1);
await release(held);
report('done');
await client.destroy();
