// A CommonJS test for Jest, whose sandbox has globals of its own. It starts, uses and stops each package.
/* oxlint-disable typescript/no-require-imports -- this file tests CommonJS */
const { createHook } = require('node:async_hooks');
const { mkdtempSync } = require('node:fs');
const { createServer } = require('node:http');
const { once } = require('node:events');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { afterEach, beforeEach, expect, test } = require('@jest/globals');

const wait = { timeoutMs: 60_000 };
const directory = () => mkdtempSync(`${__dirname}/node_modules/.data-`);
const stateMachine = {
  apply: (command) => command,
  snapshot: () => Buffer.alloc(1),
  restore: () => undefined,
};

// `--detectOpenHandles` misses handles that are created after an `await`, so this also asks Node. Jest has timers of its own.
const timers = new Map();
const hook = createHook({
  init(id, type, _trigger, timer) {
    if (type === 'Timeout') timers.set(id, { timer, stack: new Error('open timer').stack });
  },
  destroy: (id) => void timers.delete(id),
});
beforeEach(() => void hook.enable());
afterEach(async () => {
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  hook.disable();
  const ours = [...timers.values()].filter(
    ({ timer, stack }) => timer.hasRef() && /(@cluster|packages)\/\w+\/(dist|src)\//.test(stack),
  );
  timers.clear();
  const sockets = process
    .getActiveResourcesInfo()
    .filter((type) => /^(TCP|UDP|MessagePort|Process|FSEvent)/.test(type));
  expect([...sockets, ...ours.map(({ stack }) => stack)]).toEqual([]);
});

test('swim, transport and raft, in one trace', async () => {
  const { startTrace } = await import('@cluster/core/node');
  const { channelOver, startRaft } = await import('@cluster/raft/node');
  const { memberDirectory } = await import('@cluster/swim');
  const { startSwim } = await import('@cluster/swim/node');
  const { startTransport } = await import('@cluster/transport/node');
  const trace = await startTrace({ inspect: true });
  const nodes = [];
  for (const nodeId of ['a', 'b']) {
    const swim = await startSwim({ nodeId, trace, join: nodes[0]?.swim.self.address });
    const transport = await startTransport(
      { nodeId, trace, tls: 'development' },
      { directory: memberDirectory(swim, 'raft') },
    );
    swim.setTags({ raft: String(transport.local.port) });
    const raft = await startRaft(
      { nodeId, trace, voters: ['a', 'b'], dataDir: directory() },
      { channel: channelOver(transport), stateMachine },
    );
    nodes.push({ raft, transport, swim });
  }
  const { result } = await nodes[1].raft.proposeExactlyOnce(Buffer.from('secret'), wait);
  expect(Buffer.from(result).toString()).toBe('secret');
  await nodes[1].raft.snapshot();
  expect(await trace.dumpTrace()).toContain('raft:0');
  for (const running of [...nodes.flatMap(Object.values), trace]) await running.stop();
});

test('balancer and health', async () => {
  const { startBalancer } = await import('@cluster/balancer/node');
  const { startHealth } = await import('@cluster/health/node');
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoints = [`http://127.0.0.1:${server.address().port}`];
  const [balancer, monitor] = [
    await startBalancer({ endpoints }),
    await startHealth({ endpoints, jitter: 0 }),
  ];
  await monitor.settled();
  expect(monitor.paths()[0].samples).toBeGreaterThan(0);
  expect(await balancer.run(({ nodeId }) => nodeId)).toBe(endpoints[0]);
  await Promise.all([balancer.stop(), monitor.stop(), once(server.close(), 'close')]);
});

test('a manager with SQL and jobs', async () => {
  const { ClusterNetworkManager } = await import('@cluster/manager/node');
  const { sqlite } = await import('@cluster/sql');
  const manager = await ClusterNetworkManager.create({
    database: sqlite({ dir: directory() }),
    admin: { bind: '127.0.0.1:0' },
  });
  await manager.start();
  await manager.query('CREATE TABLE files (name TEXT PRIMARY KEY, body BLOB)', wait);
  const insert = () =>
    manager.query('INSERT INTO files VALUES (:name, :body)', {
      params: { name: 'a', body: Buffer.of(7) },
      ...wait,
    });
  expect(await manager.locks.once('insert', new Date(0), insert)).toMatchObject({ ran: true });
  await expect(insert()).rejects.toThrow('UNIQUE');
  const { rows } = await manager.query('SELECT * FROM files', { rows: 'objects', ...wait });
  expect(rows.map(({ name, body }) => [name, body[0]])).toEqual([['a', 7]]);
  await new Promise((resolve) => void manager.locks.singleton('job', resolve));
  await manager.leave();
  await manager.stop();
});
