// Each call fails later, in a timer, a socket callback or a worker, where the stack has no frame of the application.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startBalancer } from '@cluster/balancer/node';
import { ClusterError } from '@cluster/core';
import { systemClock as clock, systemWallClock as wallClock } from '@cluster/core/node';
import { withCallerFrames } from '@cluster/core/support';
import { startHealth } from '@cluster/health/node';
import { MemoryStore, StandaloneLeases } from '@cluster/leases';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '@cluster/manager/certificates';
import { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { startRaft } from '@cluster/raft/node';
import { libsqlClient, sqlite } from '@cluster/sql';
import { startSwim } from '@cluster/swim/node';
import { startTransport } from '@cluster/transport/node';
import { afterAll, describe, expect, it } from 'vitest';

const dir = await mkdtemp(join(tmpdir(), 'caller-frames-'));
const bytes = Uint8Array.of(1);
const never = (): Promise<never> => new Promise(() => undefined);
function soon(): { signal: AbortSignal } {
  const controller = new AbortController();
  queueMicrotask(() => controller.abort());
  return { signal: controller.signal };
}
const badSql = 'INSERT INTO missing VALUES (1)';

const clusterName = 'frames';
const authority = await createAuthority();
const tlsOf = (nodeId: string) => issueNodeCertificate(authority, { clusterName, nodeId });
const bind = { host: '127.0.0.1', port: 0 };
const server = await startTransport({ clusterName, bind, nodeId: 'b', tls: await tlsOf('b') });
server.handle(65, never);
server.handleStream(66, never);
const peers = { b: server.local };
const transport = await startTransport({ clusterName, bind, nodeId: 'a', tls: await tlsOf('a'), peers });
const stateMachine = { apply: () => undefined, snapshot: () => bytes, restore: () => undefined };
const raftOptions = { nodeId: 'a', voters: ['a'], dataDir: join(dir, 'raft'), stateMachine };
const raft = await startRaft(raftOptions);
const swim = await startSwim({ name: 'a' });
const balancer = await startBalancer({ endpoints: ['a'] });
const health = await startHealth({ endpoints: ['a'] }, { prober: { probe: () => undefined } });
const controlStore = new MemoryStore().controlStore();
const leases = new StandaloneLeases({ nodeId: 'a', clock, wallClock, controlStore });
const database = sqlite({ dir: join(dir, 'sql') });
const manager = await ClusterNetworkManager.create({
  clusterName,
  nodeId: 'm',
  tls: await tlsOf('m'),
  gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
  database,
  logger: { log: () => undefined },
});
await manager.start();
manager.sessions.serve(() => ({ handle: never, save: () => bytes }));
const client = await ClusterClient.connect({
  clusterName,
  nodes: [{ nodeId: 'm', address: manager.transportAddress }],
  tls: await issueClientCertificate(authority, { clusterName, clientId: 'c' }),
});

afterAll(async () => {
  await client.stop();
  await Promise.all(
    [transport, server, raft, swim, balancer, health, leases, manager].map(async (one) => one.stop()),
  );
  await rm(dir, { recursive: true });
});

async function application(call: () => Promise<unknown>): Promise<Error> {
  try {
    await call();
  } catch (error) {
    return error as Error;
  }
  throw new Error('The call succeeded.');
}

it.each<[string, () => Promise<unknown>]>([
  ['transport.request', () => transport.request('b', 65, bytes, { timeoutMs: 5 })],
  ['stream.read', () => transport.openStream('b', 66, { timeoutMs: 5 }).read()],
  ['startRaft', () => startRaft(raftOptions)],
  ['raft.changeMembers', () => raft.changeMembers([{ nodeId: 'a', becomes: 'removed' }])],
  ['raft.propose', () => raft.propose(new Uint8Array(2 ** 21))],
  ['swim.join', () => swim.join([server.local], soon())],
  ['balancer.run', () => balancer.run(never, { attemptTimeoutMs: 5 })],
  ['balancer.hedge', () => balancer.hedge(never, () => null, 'a', undefined, soon())],
  ['health.settled', () => (health.watch('new'), health.settled(soon()))],
  ['leases.acquire', () => leases.acquire('lock').then(() => leases.acquire('lock', { timeoutMs: 5 }))],
  ['manager.query', () => manager.query(badSql)],
  ['manager.rows', () => manager.rows('SELECT * FROM missing').next()],
  [
    'manager.sendMessage',
    () => manager.sendMessage('m', { kind: 'Custom', topic: 'unhandled', body: bytes }),
  ],
  ['locks.acquire', () => manager.locks.acquire('lock', soon())],
  ['sessions.call', () => manager.sessions.call('s', bytes, { timeoutMs: 5 })],
  ['transactions.run', () => manager.transactions.run((transaction) => transaction.query(badSql))],
  ['libsql.execute', () => libsqlClient(manager).execute(badSql)],
  ['client.query', () => client.query(badSql)],
  ['client.sessions.call', () => client.sessions.call('s', bytes, { timeoutMs: 5 })],
])('the error of %s has a frame of the caller', async (_name, call) => {
  const error = await application(call);
  expect(error).toHaveProperty('code', expect.not.stringMatching(/_ARGUMENT_INVALID$/));
  expect(error.stack).toMatch(/at (async )?application /);
});

describe('withCallerFrames', () => {
  const own = (): Error => new ClusterError({ code: 'X', fault: 'peer', message: 'x', advice: '' });
  const api = withCallerFrames({ pass: <T>(value: T): T => value });

  it.each([
    ['a foreign error', new Error('x')],
    ['a frozen error', Object.freeze(own())],
  ])('leaves %s as it is', async (_name, error) => {
    const { stack } = error;
    expect(await application(() => api.pass(Promise.reject(error)))).toBe(error);
    expect(error.stack).toBe(stack);
  });

  it('lists each caller of a shared error once', async () => {
    const error = own();
    const fail = (): Promise<never> => api.pass(Promise.reject(error));
    const other = async (): Promise<void> => {
      await fail();
    };
    await Promise.all([application(fail), application(fail), other().catch(() => undefined)]);
    expect(error.stack?.match(/at (async )?(application|other) /g)).toHaveLength(2);
  });

  it("returns a user's promise with properties as it is", () => {
    const promise = Object.assign(Promise.resolve(), { cancel: () => undefined });
    expect(api.pass(promise)).toBe(promise);
  });
});
