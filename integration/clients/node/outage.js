// The scenario no-quorum of integration/clients/README.md.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { request } from './faults.js';
import { libraries } from './libraries.js';
import { words } from './words.js';

const TTL = 60_000; // ms
const PATIENCE = 15_000; // ms; some drivers queue commands for as long as Redis is down
const server = (name) => ({ host: process.env[`${name}_HOST`], port: Number(process.env[`${name}_PORT`]) });

/** The calls that returned instead of failing. */
async function answers(row, at) {
  const { open } = await import(`./adapters/${row.adapter}.js`);
  const session = await open(at, row.options);
  const keys = () => Array.from({ length: row.keys }, () => randomUUID());
  const held = keys();
  const { lock } = await session.tryAcquire(held, TTL);
  if (!lock) throw new Error(`${row.library} did not get a free lock`);
  const calls = { acquire: async () => (await session.tryAcquire(keys(), TTL)).said };
  for (const [question, ask] of Object.entries(session.questions ?? {})) calls[question] = () => ask(held, lock);
  if (session.extend) calls.extend = () => session.extend(lock, TTL);
  calls.release = () => session.release(lock);
  await request(process.env.CONTROL_URL, 'begin-outage');
  const seen = [];
  for (const [name, call] of Object.entries(calls)) {
    const answer = Promise.resolve().then(call).then((said) => `${name} ${words(said)}`);
    seen.push(await Promise.race([answer, sleep(PATIENCE, `${name} hangs`)]).catch(() => undefined));
  }
  await request(process.env.CONTROL_URL, 'end-outage');
  session.close();
  return seen.filter(Boolean);
}

for (const row of libraries) {
  const proxy = await answers(row, server('PROXY'));
  const plain = proxy.length ? await answers(row, server('PLAIN')) : [];
  const { version } = JSON.parse(readFileSync(new URL(`node_modules/${row.packageName}/package.json`, import.meta.url)));
  const result = proxy.every((answer) => plain.includes(answer)) ? 'pass' : 'differs';
  const detail = proxy.length ? `proxy: ${proxy}; plain: ${plain}` : '';
  console.log(JSON.stringify({ language: 'node', library: row.library, version, scenario: 'no-quorum', result, detail }));
}
process.exit();
