// redis-lock over node-redis 4. It only waits: every error is a reason to try
// again, for ever. So an attempt is watched from its client, and given up by
// never answering it.
import redisLock from 'redis-lock';
import { nodeRedis } from '../clients.js';

const RETRY_DELAY = 10; // ms
const PATIENCE = 1_000; // ms, how long an attempt may wait

export async function open(server) {
  const { client, ping, close } = await nodeRedis(server, 'redis4');
  return {
    async tryAcquire([key], ttl) {
      const unlock = await attempt(client, key, ttl);
      return unlock ? { said: unlock, lock: unlock } : { said: 'waits' };
    },
    release: (unlock) => unlock(),
    serverKey: (key) => `lock.${key}`,
    ping,
    close,
  };
}

/**
 * Resolves to the library's unlock function, or to nothing if the lock stays held. It gives
 * up only after a denial: a SET in flight could take a lock that nobody would release.
 */
function attempt(client, key, ttl) {
  const deadline = performance.now() + PATIENCE;
  return new Promise((resolve, reject) => {
    const set = async (...args) => {
      try {
        const reply = await client.set(...args);
        if (reply !== null || performance.now() < deadline) return reply;
        resolve();
      } catch (error) {
        reject(error);
      }
      return new Promise(() => {});
    };
    redisLock({ v4: client, set, del: (name) => client.del(name) }, RETRY_DELAY)(key, ttl).then(resolve, reject);
  });
}
