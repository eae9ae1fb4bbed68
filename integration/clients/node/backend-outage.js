// ioredis or node-redis with default settings. ../../e2e/libraries_backend_outage_clients_test.go describes
// the protocol. The argument is the package.
import { createInterface } from 'node:readline';

const { ADDRESS, MASTER_NAME: name, KEY } = process.env;
const [host, port] = ADDRESS.split(':');
const server = { host, port: Number(port) };
const driver = process.argv[2];
const library = await import(driver);

// Both libraries report each failed reconnect as an event, which fails no command.
const log = (error) => console.error(`event ${error}`);

function ioredis() {
  const Redis = library.default;
  const client = new Redis(name ? { sentinels: [server], name } : server).on('error', log);
  return (member) => client.sadd(KEY, member);
}

async function nodeRedis() {
  const client = name
    ? library.createSentinel({ name, sentinelRootNodes: [server] })
    : library.createClient({ socket: server });
  await client.on('error', log).connect();
  return (member) => client.sAdd(KEY, member);
}

const add = driver.startsWith('ioredis') ? ioredis() : await nodeRedis();
createInterface({ input: process.stdin })
  .on('line', (member) => add(member).then(() => console.log('ok'), (error) => console.log(`error ${error}`)))
  .on('close', () => process.exit());
