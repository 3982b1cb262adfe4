// An HTTP worker that takes orders. Each order calls a session, and is written to the database under a lock.
import { once } from 'node:events';
import { mkdirSync, rmdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { openTelemetry } from '@cluster/manager/opentelemetry';
import { sqlite } from '@cluster/sql';
import { trace } from '@opentelemetry/api';
import telemetry from './telemetry.cjs';

const { nodeId, voters, join } = JSON.parse(process.env.SETTINGS);
const tracer = trace.getTracer('shop');
const timeoutMs = 30_000;
const encode = (value) => new TextEncoder().encode(String(value));
const decode = (bytes) => new TextDecoder().decode(bytes);
process.on('disconnect', () => process.exit());

const node = await ClusterNetworkManager.create({
  nodeId,
  voters,
  join,
  database: sqlite({ dir: `data/${nodeId}` }),
  tracing: openTelemetry(),
});
await node.start();
node.sessions.serve((_id, state) => {
  let count = state === null ? 0 : Number(decode(state));
  return {
    handle: (order) => {
      tracer.startSpan('count', { attributes: { order: decode(order) } }).end();
      return encode(++count);
    },
    save: () => encode(count),
  };
});
process.send({ seed: `${node.gossipAddress.host}:${node.gossipAddress.port}` });
while (!(await node.healthCheck()).ready) await sleep(50);
await node.query('CREATE TABLE IF NOT EXISTS orders (id, fencingToken)', { timeoutMs });

async function take(order) {
  const count = decode(await node.sessions.call(`shelf-${order % 3}`, encode(order), { timeoutMs }));
  const lock = await node.locks.acquire('ledger', { timeoutMs });
  try {
    // It fails with EEXIST if another holder is at work.
    mkdirSync('ledger');
    await node
      .query('INSERT INTO orders VALUES (?, ?)', { params: [order, lock.fencingToken], timeoutMs })
      .finally(() => rmdirSync('ledger'));
  } finally {
    await lock.release();
  }
  return { count: Number(count) };
}

async function respond(path) {
  if (path === 'orders')
    return (
      await node.query('SELECT id, fencingToken FROM orders ORDER BY rowid', {
        consistency: 'linearizable',
        timeoutMs,
      })
    ).rows;
  return tracer.startActiveSpan('order', { root: true, attributes: { order: path } }, (span) =>
    take(Number(path)).finally(() => span.end()),
  );
}

const server = createServer(async (request, response) => {
  const body = await respond(request.url.slice(1)).catch(({ code, message }) => ({ code, message }));
  response.end(JSON.stringify(body));
}).listen(0, '127.0.0.1');

const [{ leave }] = await once(process, 'message');
await new Promise((resolve) => void server.close(resolve));
if (leave) await node.leave();
await node.stop();
const spans = telemetry.exporter.getFinishedSpans().map((span) => ({
  nodeId,
  name: span.name,
  id: span.spanContext().spanId,
  parentId: span.parentSpanContext?.spanId,
  order: span.attributes.order,
  peerId: span.attributes['cluster.peer.id'],
}));
process.send({ spans }, () => process.exit());
