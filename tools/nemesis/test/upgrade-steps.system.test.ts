/** Real sockets and directories: a cluster of 0.10 with the defaults of 0.10 follows the changelog's steps, while it takes writes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { freePorts, historyHas } from '@cluster/programs';
import { decode, encode, until } from '@cluster/sim/testing';
import { createClient } from '@libsql/client';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { currentPackages, type Packages, type Release, releasedPackages, releases } from './released.ts';

const release = releases.find(({ version }) => version === '0.10') as Release;
const clusterName = 'upgraded';
const ids = ['n1', 'n2', 'n3'];
const gossipKeys = [Buffer.alloc(32, 7).toString('base64')];
const patiently = { timeoutMs: 60_000 };
const authority = await createAuthority();
let directory: string;
let old: Required<Packages>;
let current: Required<Packages>;

interface Node {
  readonly manager: ClusterNetworkManager;
  readonly write: () => Promise<unknown>;
  readonly stop: () => Promise<void>;
}

/** Nodes with certificates of their own CA, which keep their addresses. */
async function managerFactory() {
  const addresses = (await freePorts(2 * ids.length)).map((port) => `127.0.0.1:${port}`);
  return async (packages: Packages, at: number, options: object): Promise<ClusterNetworkManager> => {
    const nodeId = ids[at] as string;
    const manager = await packages.ClusterNetworkManager.create({
      nodeId,
      clusterName,
      voters: { expect: 3 },
      tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
      bind: addresses[at],
      transport: { bind: addresses[ids.length + at] },
      join: addresses.slice(0, ids.length),
      logger: silentLogger,
      stallToleranceMs: 2000,
      ...options,
    });
    onTestFinished(() => manager.stop());
    await manager.start();
    return manager;
  };
}

const untilRedundant = (nodes: readonly Node[]): Promise<void> =>
  until(async () => {
    const reports = await Promise.all(nodes.map(({ manager }) => manager.healthCheck()));
    return (
      reports.every(({ ready }) => ready) &&
      nodes.every(({ manager }) => manager.survives().nodes === 1 && manager.getAliveMembers().length === 3)
    );
  }, 'the cluster tolerates one failure');

/**
 * Replaces each node in turn, while the next one takes writes. A failed write fails the test.
 * @returns the number of writes.
 */
async function roll(nodes: Node[], start: (at: number) => Promise<Node>): Promise<number> {
  let writes = 0;
  for (const at of nodes.keys()) {
    const [node, neighbour] = [nodes[at] as Node, nodes[(at + 1) % nodes.length] as Node];
    const replaced = new AbortController();
    const replace = async (): Promise<void> => {
      await node.manager.leave();
      await node.stop();
      nodes[at] = await start(at);
      await untilRedundant(nodes);
      replaced.abort();
    };
    const write = async (): Promise<void> => {
      do {
        await neighbour.write();
        writes++;
        await setTimeout(50);
      } while (!replaced.signal.aborted);
    };
    await Promise.all([replace(), write()]);
  }
  return writes;
}

describe.skipIf(!(await historyHas(release.commit)))('a cluster of 0.10 (needs the git history)', () => {
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'upgrade-steps-'));
    old = (await releasedPackages(release, directory)) as Required<Packages>;
    current = (await currentPackages(directory)) as Required<Packages>;
  });
  afterAll(() => rm(directory, { recursive: true, force: true }));

  it('gets data directories for its state machine, one node at a time', async () => {
    const startManager = await managerFactory();
    const counts = ids.map(() => 0);
    const start = async (packages: Packages, at: number, options: CreateOptions): Promise<Node> => {
      counts[at] = 0;
      const stateMachine = {
        apply: () => void (counts[at] = (counts[at] as number) + 1),
        snapshot: () => encode(String(counts[at])),
        restore: (bytes: Uint8Array) => void (counts[at] = Number(decode(bytes))),
      };
      const manager = await startManager(packages, at, { ...options, gossipKeys, stateMachine });
      return { manager, write: () => manager.propose(encode('+'), patiently), stop: () => manager.stop() };
    };
    const startDurable = (at: number): Promise<Node> =>
      start(current, at, { dataDir: join(directory, `counter-${at}`) });

    const nodes = await Promise.all(ids.map((_id, at) => start(old, at, {})));
    await untilRedundant(nodes);
    await nodes[0]?.write();
    await expect(start(current, 0, {})).rejects.toThrow(/needs a data directory/);
    const writes = 1 + (await roll(nodes, startDurable));

    await Promise.all(nodes.map((node) => node.stop()));
    for (const { manager } of await Promise.all(ids.map((_id, at) => startDurable(at))))
      await manager.barrier(patiently);
    expect(counts).toEqual([writes, writes, writes]);
  });

  it('gets a token for its SQL port, and a gossip key in three rolls', async () => {
    const startManager = await managerFactory();
    const token = 'the token of the application';
    const urls: string[] = [];
    const execute = async (at: number, sql: string, credentials: object = { authToken: token }) => {
      const client = createClient({ url: urls[at] as string, ...credentials });
      return client.execute(sql).finally(() => client.close());
    };
    const start = async (packages: Required<Packages>, at: number, options: CreateOptions): Promise<Node> => {
      const database = packages.sqlite({ dir: join(directory, `sql-${at}`) });
      const manager = await startManager(packages, at, { ...options, database });
      const port = { bind: '127.0.0.1:0', ...(packages === current && { token }) };
      const server = await packages.serveSql(manager, port);
      onTestFinished(() => server.close());
      urls[at] = server.url;
      const stop = (): Promise<void> => server.close().then(() => manager.stop());
      return { manager, write: () => execute(at, 'INSERT INTO writes VALUES (1)'), stop };
    };

    const nodes = await Promise.all(ids.map((_id, at) => start(old, at, {})));
    await untilRedundant(nodes);
    await execute(0, 'CREATE TABLE writes (one)', {});
    await expect(startManager(current, 0, {})).rejects.toThrow(/gossipKeys/);
    let writes = 0;
    for (const stage of [{ gossipPlaintext: 'send' }, { gossipPlaintext: 'accept' }, {}] as const)
      writes += await roll(nodes, (at) => start(current, at, { gossipKeys, ...stage }));

    for (const at of ids.keys()) {
      expect((await execute(at, 'SELECT count(*) FROM writes')).rows[0]?.[0]).toBe(writes);
      await expect(execute(at, 'DELETE FROM writes', {})).rejects.toThrow(/401|token/i);
    }
  });
});
