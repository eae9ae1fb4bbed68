// Runs node-redlock on ioredis. ../agent.go describes the protocol.
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

const require = createRequire(new URL('../../clients/node/', import.meta.url));
const Redis = require('ioredis');
const { default: Redlock, ResourceLockedError } = require('redlock5');

const clients = new Map();

function connect(mode, addresses) {
  const nodes = addresses.split(',').map((address) => {
    const [host, port] = address.split(':');
    return { host, port: Number(port) };
  });
  if (mode === 'sentinel') return new Redis({ sentinels: nodes, name: 'mymaster' });
  if (mode === 'cluster') return new Redis.Cluster(nodes);
  return new Redis(nodes[0]);
}

class Connection {
  open(name, _library, ttl, mode, addresses) {
    const redis = connect(mode, addresses);
    redis.on('error', () => {}); // an error counts only if it fails a call
    clients.set(name, { redis, redlock: new Redlock([redis]), ttl: Number(ttl) });
  }

  async acquire(name, key) {
    const { redlock, ttl } = clients.get(name);
    this.lock = await redlock.acquire([key], ttl);
  }

  async release() {
    await this.lock.release();
  }

  close(name) {
    clients.get(name).redis.disconnect();
    clients.delete(name);
  }
}

async function answer(connection, [request, ...args]) {
  try {
    await connection[request](...args);
    return 'yes';
  } catch (error) {
    // The library throws the same error for a denial and a failure. Its last attempt has the cause.
    const attempt = await error.attempts?.at(-1);
    const [cause] = attempt?.votesAgainst.values() ?? [error];
    return cause instanceof ResourceLockedError ? 'no' : `error ${String(cause).replace(/\s+/g, ' ')}`;
  }
}

createServer((socket) => {
  const connection = new Connection();
  socket.on('error', console.error);
  createInterface({ input: socket })
    .on('error', console.error)
    .on('line', async (line) => socket.write(`${await answer(connection, line.split(' '))}\n`));
}).listen(process.argv[2]);
