// Runs three workers under node:cluster, reloads them one by one under load, and prints what happened as JSON.
import cluster from 'node:cluster';
import { once } from 'node:events';
import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const voters = ['a', 'b', 'c'];
const workers = new Map();
const [responses, spans] = [[], []];
let [port, lastOrder, isLoading] = [0, 0, true];

cluster.setupPrimary({ exec: 'worker.mjs', execArgv: ['--require', './telemetry.cjs'] });
cluster.on('exit', (_worker, code) => code === 0 || process.exit(1));
// If the test gives up, nothing may be left running.
setTimeout(() => process.exit(2), 280_000).unref();

async function start(nodeId) {
  const join = [...workers.values()].map(({ seed }) => seed);
  const worker = cluster.fork({ SETTINGS: JSON.stringify({ nodeId, voters, join }) });
  const listening = once(worker, 'listening').then(([address]) => ({ port } = address));
  const [{ seed }] = await once(worker, 'message');
  workers.set(nodeId, { worker, seed });
  return { listening };
}

async function stop(nodeId, leave) {
  const { worker } = workers.get(nodeId);
  workers.delete(nodeId);
  worker.send({ leave });
  const [[report]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
  spans.push(...report.spans);
}

const request = (path) =>
  new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path: `/${path}`, agent: false }, resolve).on('error', reject);
  }).then(json);

async function load() {
  for (;;) {
    const order = ++lastOrder;
    responses.push({ order, ...(await request(order).catch(({ code }) => ({ code }))) });
    if (!isLoading) return;
    await sleep(100);
  }
}

async function serveMore() {
  const goal = responses.length + 20;
  while (responses.length < goal) await sleep(20);
}

const started = [];
for (const nodeId of voters) started.push((await start(nodeId)).listening);
await Promise.all(started);
const loads = Array.from({ length: 6 }, load);
for (const nodeId of voters) {
  await serveMore();
  await stop(nodeId, true);
  const { listening } = await start(nodeId);
  await listening;
}
await serveMore();
isLoading = false;
await Promise.all(loads);
const rows = await request('orders');
await Promise.all(voters.map((nodeId) => stop(nodeId, false)));
console.log(JSON.stringify({ responses, rows, spans }));
