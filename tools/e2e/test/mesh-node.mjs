// One process of the mesh in mesh.system.test.ts. A tier passes its work to the next, and the last one does it. The client makes the load.
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isEndpointError, startNode } from './mesh.js';
import { attachToParent, serveParent } from './programs/child.mjs';

const { nodeId, tier, upstream, seeds } = attachToParent();
const { seed, transport, balancer, advertise, stop } = await startNode(nodeId, upstream ?? 'none', seeds);
const [orderType, jobType, feedType] = [70, 71, 72];
const encode = (number) => Buffer.from(`${number}\n`);
const decode = (bytes) => Number(Buffer.from(bytes));
const timeoutMs = 60_000;
/** Each handler pauses first, so that a drain finds handlers that have yet to call the next tier. */
const workMs = 60;

// Orders and jobs are not idempotent, so a restart may cause only errors that are safe to retry.
const order = (bytes) =>
  balancer.run((to) => transport.request(to.nodeId, orderType, bytes, { timeoutMs }), { isEndpointError });
const submit = (bytes) =>
  balancer.run((to) => transport.send(to.nodeId, jobType, bytes, { ack: 'received', timeoutMs }), {
    isEndpointError,
  });

/** Reads the endless feed of numbers from `start`, until a node on its path or `signal` ends it. */
const follow = (start, onChunk, signal) =>
  balancer.run(
    async ({ nodeId: to, streaming }) => {
      const stream = transport.openStream(to, feedType);
      await stream.write(start);
      for await (const chunk of stream) {
        streaming();
        await onChunk(chunk);
        if (signal.aborted) break;
      }
    },
    { idempotent: true, isEndpointError },
  );

const notFound = () => Object.assign(new Error('No such product.'), { code: 'NOT_FOUND' });

function serve() {
  const callers = new Set();
  transport.handle(orderType, async (bytes, { from }) => {
    callers.add(from);
    await sleep(workMs);
    if (upstream === undefined && decode(bytes) < 0) throw notFound();
    if (upstream === undefined) return bytes;
    return order(bytes).catch((error) =>
      Promise.reject(error.remoteCode === 'NOT_FOUND' ? notFound() : error),
    );
  });
  transport.handle(jobType, async (bytes) => {
    await sleep(workMs);
    if (upstream === undefined) appendFileSync('jobs.txt', bytes);
    else await submit(bytes);
  });
  transport.handleStream(feedType, async (stream) => {
    const signal = stream.draining;
    const start = await stream.read();
    if (upstream !== undefined) await follow(start, (chunk) => stream.write(chunk), signal);
    else for (let n = decode(start); !signal.aborted; await sleep(workMs)) await stream.write(encode(n++));
    if (signal.reason?.code === 'TRANSPORT_CLOSED') appendFileSync('drained-streams.txt', `${tier}\n`);
  });
  advertise(tier);
  // The process exits as soon as it has stopped, so work that the drain left behind is lost.
  void once(process, 'SIGTERM').then(async () => {
    await stop();
    process.exit(0);
  });
  return { callers: () => [...callers] };
}

function load() {
  const report = { failures: [], orders: 0, jobs: [], feeds: [[], []] };
  const ending = new AbortController();
  let loops = [];
  let lastId = 0;
  const repeat = async (step) => {
    while (!ending.signal.aborted)
      await step(++lastId).catch((error) => {
        report.failures.push(`${error.code}: ${error.message}`);
        return sleep(workMs);
      });
  };
  const orderOne = async (id) => {
    if (decode(await order(encode(id))) !== id) throw new Error(`Order ${id} got a wrong response.`);
    report.orders++;
  };
  const orderMissing = async () => {
    const error = await order(encode(-1)).catch((thrown) => thrown);
    if (error.remoteCode !== 'NOT_FOUND') throw error;
  };
  const submitOne = async (id) => {
    await submit(encode(id));
    report.jobs.push(id);
    await sleep(workMs / 4);
  };
  const resume = (feed) => () => {
    const take = (chunk) => feed.push(...Buffer.from(chunk).toString().trim().split('\n').map(Number));
    return follow(encode(feed.length), take, ending.signal);
  };
  return {
    start() {
      const orders = Array.from({ length: 8 }, () => orderOne);
      loops = [...orders, orderMissing, submitOne, ...report.feeds.map(resume)].map(repeat);
    },
    feedLengths: () => report.feeds.map(({ length }) => length),
    async finish() {
      ending.abort();
      await Promise.all(loops);
      return report;
    },
  };
}

serveParent({
  seed: () => seed,
  endpoints: () => balancer.endpoints().map((endpoint) => endpoint.nodeId),
  ...(tier === 'client' ? load() : serve()),
});
