/** The nodes of a fixture: `record.ts` runs them on a release, and the test opens their directories with the current code. */
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { decode, encode } from '@cluster/sim/testing';
import { type Packages, type Release, releases } from '../released.ts';

export const archiveOf = ({ commit }: Release): string => join(import.meta.dirname, `${commit}.tgz`);

export const isAtLeast = (release: Release, version: string): boolean =>
  releases.indexOf(release) >= releases.findIndex((other) => other.version === version);

export const hasPlacedShards = (release: Release): boolean => isAtLeast(release, '0.8');

/** `facts.json`: what the release itself returned before it was killed. */
export interface Facts {
  /** The commands of the state machine, or the rows of each group. */
  contents: unknown;
  traceSteps: number;
  inBackup?: unknown;
  numberedWrite?: { readonly clientId: number; readonly rows: unknown };
  keyedRows?: unknown;
  fencingToken?: number;
}

export const voters = ['n1', 'n2', 'n3'];
export const groups = [0, 3, 4];
export const patiently = { timeoutMs: 60_000 };
export const insert = 'INSERT INTO notes (value) VALUES (?) RETURNING id, dice';
const clusterName = 'stored';
const timing = { heartbeatMs: 100, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 };
const wal = { segmentBytes: 65_536 };

export interface Node {
  readonly manager: ClusterNetworkManager;
  /** What its own replicas hold. */
  readonly contents: () => Promise<unknown>;
}

/** Starts the voters in `directory`, with the databases that `release` had. They are not joined yet. */
export async function startNodes(packages: Packages, release: Release, directory: string): Promise<Node[]> {
  const authority = await createAuthority();
  return Promise.all(
    voters.map(async (nodeId) => {
      const home = join(directory, nodeId);
      const commands: string[] = [];
      const manager = await packages.ClusterNetworkManager.create({
        nodeId,
        clusterName,
        voters: hasPlacedShards(release) ? { expect: voters.length } : voters,
        // The nodes remember each other's addresses, so other tests must not listen there.
        bind: `127.0.9.${nodeId.slice(1)}:0`,
        tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
        gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
        dataDir: join(home, 'data'),
        // 0.2 refuses `wal` when it starts the control store.
        raft: { ...timing, ...(release.version !== '0.2' && { wal }) },
        trace: { steps: 100 },
        logger: silentLogger,
        ...(release.binding === null ? stateMachineOf(commands) : databasesOf(packages, release, home)),
      });
      await manager.start();
      return { manager, contents: async () => (release.binding === null ? commands : rowsOf(manager)) };
    }),
  );
}

export async function joinNodes([first, ...others]: readonly Node[]): Promise<void> {
  const { host, port } = (first as Node).manager.gossipAddress;
  await Promise.all(others.map(({ manager }) => manager.joinCluster([`${host}:${port}`])));
}

const stateMachineOf = (commands: string[]): CreateOptions => ({
  stateMachine: {
    restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries }, done) => {
      for (const { command } of entries) commands.push(decode(command));
      done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
    },
  },
});

function databasesOf({ sqlite }: Packages, release: Release, home: string): CreateOptions {
  if (sqlite === undefined) throw new Error('These packages have no SQL database.');
  const open = (name: string) => sqlite({ dir: join(home, name) });
  return {
    database: open('main'),
    shards: hasPlacedShards(release)
      ? { count: 2, replicas: 3, open: ({ dir }) => sqlite({ dir }) }
      : [3, 4].map((group) => ({ group, name: `shard-${group}`, database: open(`shard-${group}`) })),
  };
}

/** `quote()` keeps the type of each value. */
const select = 'SELECT id, quote(value), quote(dice), quote(token), at FROM notes ORDER BY id';

const rowsOf = (manager: ClusterNetworkManager): Promise<unknown> =>
  Promise.all(groups.map(async (group) => (await manager.read(select, { group, ...patiently })).rows));

/** A sole member of `@cluster/raft`, whose state is a sum. */
export function counterIn(directory: string) {
  const state = { sum: 0 };
  const dataDir = join(directory, 'counter');
  const config = { nodeId: 'a', voters: ['a'], dataDir, wal, snapshotEntries: 8, logTailEntries: 0 };
  const stateMachine = {
    apply: (command: Uint8Array) => encode(String((state.sum += Number(decode(command))))),
    snapshot: () => encode(String(state.sum)),
    restore: (bytes: Uint8Array) => void (state.sum = Number(decode(bytes))),
  };
  return { state, config, stateMachine };
}
