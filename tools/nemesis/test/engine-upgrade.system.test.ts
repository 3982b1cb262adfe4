/** Real sockets and directories: the idempotency keys and error details of a storage engine, beside nodes of 0.10. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager, QueryEngine } from '@cluster/manager/node';
import { freePorts, historyHas } from '@cluster/programs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { currentPackages, type Packages, type Release, releasedPackages, releases } from './released.ts';

const clusterName = 'mixed';
const wait = { timeoutMs: 30_000 };
const patiently = { timeout: wait.timeoutMs, interval: 100 };
const previous = releases.find(({ version }) => version === '0.10') as Release;
const authority = await createAuthority();
let directory = '';
let [current, old] = [] as unknown as [Packages, Packages];

interface Counter {
  value: number;
  readonly metadata: Map<string, Uint8Array | null>;
}

const openOn = (counter: Counter): QueryEngine => ({
  apply(batch) {
    const results = batch.entries.map(({ command }) =>
      command.statement === 'FAIL'
        ? Object.assign(new Error('stale'), { code: 'CONFLICT', revision: counter.value })
        : { rows: [[++counter.value]] },
    );
    for (const change of batch.complete(results)) counter.metadata.set(...change);
  },
  read: () => ({ columns: [], rows: [] }),
  metadata: () => counter.metadata.values().filter((value) => value !== null),
  snapshot: () => (counter.value === 0 ? [] : [[String(counter.value)]]),
  async install(batches) {
    counter.metadata.clear();
    counter.value = Number((await Array.fromAsync(batches)).flat(2)[0] ?? 0);
  },
  flush: () => undefined,
  close: () => undefined,
});

/** Each node keeps its port, its directory and its counter. */
async function machines() {
  const root = await mkdtemp(join(directory, 'data-'));
  const ids = ['a', 'b', 'c', 'd'];
  const addresses = (await freePorts(ids.length)).map((port) => `127.0.0.1:${port}`);
  const counters = ids.map((): Counter => ({ value: 0, metadata: new Map() }));
  const [logged, databases] = [[] as string[], [] as ReturnType<Packages['engineDatabase']>[]];
  const start = async (
    packages: Packages,
    nodeId: string,
    voters: string[],
  ): Promise<ClusterNetworkManager> => {
    const at = ids.indexOf(nodeId);
    const open = () => openOn(counters[at] as Counter);
    const database = packages.engineDatabase({ dir: join(root, nodeId), open, classify: () => 'write' });
    databases.push(database);
    const node = await packages.ClusterNetworkManager.create({
      nodeId,
      clusterName,
      voters,
      bind: addresses[at],
      join: addresses,
      tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
      gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
      logger: { log: (_level: string, message: string) => void logged.push(message) },
      database,
    });
    onTestFinished(() => node.stop());
    await node.start();
    return node;
  };
  return { start, databases, logged, values: () => counters.map(({ value }) => value) };
}

const add = (node: ClusterNetworkManager, idempotencyKey?: string): Promise<unknown> =>
  node.query('ADD', { ...wait, idempotencyKey }).then(
    ({ rows }) => rows[0]?.[0],
    ({ code }: { code: string }) => code,
  );

describe.skipIf(!(await historyHas(previous.commit)))('an engine beside 0.10', () => {
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'engine-upgrade-'));
    [current, old] = [await currentPackages(directory), await releasedPackages(previous, directory)];
  });
  afterAll(() => rm(directory, { recursive: true, force: true }));

  it('accepts keys after the upgrade, and then keeps 0.10 from its data', async () => {
    const { logged, start, values } = await machines();
    const voters = ['a', 'b', 'c'];
    const [a, b, c] = await Promise.all([
      start(old, 'a', voters),
      start(current, 'b', voters),
      start(current, 'c', voters),
    ]);
    expect([await add(a), await add(b), await add(b, 'key')]).toEqual([1, 2, 'MANAGER_NODES_OUTDATED']);
    for (const node of [a, b])
      await expect(node.query('FAIL', wait)).rejects.toMatchObject({ code: 'CONFLICT' });
    await a.stop();
    const upgraded = await start(current, 'a', voters);
    for (const node of [upgraded, b, c]) await expect.poll(() => add(node, 'key'), patiently).toBe(3);
    await expect(b.query('FAIL', wait)).rejects.toMatchObject({ message: 'stale', details: { revision: 3 } });

    const late = await start(old, 'd', []);
    await expect.poll(() => b.getAliveMembers().length, patiently).toBe(4);
    const adding = new AbortController();
    const added = b.addNode({ id: 'd' }, { signal: adding.signal }).catch(() => 'aborted');
    await expect.poll(() => logged.join(), patiently).toMatch(/not replicating to a node of 0\.10/);
    expect([await add(b, 'other'), values()[3]]).toEqual([4, 0]);
    adding.abort();
    expect(await added).toBe('aborted');
    await late.stop();
    await start(current, 'd', []);
    await expect.poll(values, patiently).toEqual([4, 4, 4, 4]);

    await upgraded.stop();
    await expect(start(old, 'a', voters)).rejects.toThrow(/written by a newer version/);
    expect(await add(await start(current, 'a', voters), 'key')).toBe(3);
  });

  it('leaves the message of an error unchanged for a caller of 0.10', async () => {
    const { start } = await machines();
    const leader = await start(current, 'a', ['a']);
    const follower = await start(old, 'b', []);
    await expect.poll(() => leader.getAliveMembers().length, patiently).toBe(2);
    await leader.addNode({ id: 'b' }, wait);
    const gateway = await start(old, 'c', ['a', 'b']);
    for (const node of [follower, gateway, leader])
      await expect(node.query('FAIL', wait)).rejects.toMatchObject({ code: 'CONFLICT', message: 'stale' });
  });

  it('refuses the first key if a node of 0.10 has joined since the upgrade', async () => {
    const { databases, start, values } = await machines();
    const a = await start(current, 'a', ['a']);
    expect(await add(a)).toBe(1);
    await expect.poll(() => databases[0]?.rules?.current(), patiently).toBe(1);
    await start(old, 'b', []);
    await expect.poll(() => a.getAliveMembers().length, patiently).toBe(2);
    await a.addNode({ id: 'b' }, wait);
    expect([await add(a, 'key'), await add(a)]).toEqual(['MANAGER_NODES_OUTDATED', 2]);
    await expect.poll(values, patiently).toEqual([2, 2, 0, 0]);
  });
});
