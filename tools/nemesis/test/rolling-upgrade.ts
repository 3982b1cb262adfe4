/** Real sockets and directories: three nodes of a release are upgraded to the current version one by one, while clients write. */
import { cpSync, rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import type { HealthReport } from '@cluster/manager';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { freePorts, historyHas } from '@cluster/programs';
import { decode, encode, until } from '@cluster/sim/testing';
import { expect, onTestFinished, type TestContext, vi } from 'vitest';
import { currentPackages, type Packages, type Release, releasedPackages, releases } from './released.ts';

export interface Upgrade extends Release {
  readonly hasQuorum: boolean;
  readonly isNightly: boolean;
}

/** CI upgrades the newest release. The oldest is also upgraded with partition quorum. */
export const upgrades: readonly Upgrade[] = [
  ...releases.map((release) => ({ ...release, hasQuorum: false, isNightly: release !== releases.at(-1) })),
  { ...(releases[0] as Release), hasQuorum: true, isNightly: true },
];

const clusterName = 'upgraded';
const voters = ['n1', 'n2', 'n3'];
const writers = 4;
const briefly = { timeoutMs: 5000 };
const patiently = { timeoutMs: 30_000 };

interface Node {
  readonly id: string;
  readonly manager: ClusterNetworkManager;
  readonly write: (command: string) => Promise<unknown>;
  /** The commands in its own replica. */
  readonly applied: () => Promise<readonly unknown[]>;
}

type NodeOptions = CreateOptions & { readonly nodeId: string; readonly dataDir: string };

async function stateMachineNode(packages: Packages, options: NodeOptions): Promise<Node> {
  const commands: string[] = [];
  const manager = await packages.ClusterNetworkManager.create({
    ...options,
    stateMachine: {
      restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
      apply: ({ entries }, done) => {
        for (const { command } of entries) commands.push(decode(command));
        done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
      },
    },
  });
  return {
    id: options.nodeId,
    manager,
    write: (command) => manager.propose(encode(command), briefly),
    applied: async () => commands,
  };
}

async function sqlNode(packages: Packages, options: NodeOptions, dir: string): Promise<Node> {
  if (packages.sqlite === undefined) throw new Error('This release has no SQL database.');
  const database = packages.sqlite({ dir });
  const manager = await packages.ClusterNetworkManager.create({ ...options, database });
  return {
    id: options.nodeId,
    manager,
    write: (command) => manager.query('INSERT INTO commands VALUES (?)', { params: [command], ...briefly }),
    applied: async () => (await database.read('SELECT command FROM commands')).rows.flat(),
  };
}

/** A session responds with its node and its number of requests. If the request names another session, it adds that one's response. */
function serveSessions({ id, manager: { sessions } }: Node): void {
  sessions.serve((_session, saved) => {
    let count = saved?.[0] ?? 0;
    return {
      handle: async (request) => {
        const own = `${id}:${++count}`;
        if (request.length === 0) return encode(own);
        return encode(`${own} ${decode(await sessions.call(decode(request), encode(''), patiently))}`);
      },
      save: () => Uint8Array.of(count),
    };
  });
}

/** A handler on each node calls a session on the next one. */
async function expectNestedCalls(nodes: readonly Node[]): Promise<void> {
  await until(async () => {
    // A node that has just started cannot take sessions yet, and rebalancing may move them again.
    await Promise.allSettled(nodes.map(({ id, manager }) => manager.sessions.migrate(id, id, briefly)));
    for (const [at, { id, manager }] of nodes.entries()) {
      const next = (nodes[(at + 1) % nodes.length] as Node).id;
      const route = decode(await manager.sessions.call(id, encode(next), patiently));
      if (route.replaceAll(/:\d+/g, '') !== `${id} ${next}`) return false;
    }
    return true;
  }, 'each node owns the session with its name');
}

/** Each node writes a row, and the next one reads it. */
async function expectQueries(nodes: readonly Node[], prefix: string): Promise<void> {
  for (const [at, { id, manager }] of nodes.entries()) {
    const call = { params: [`${prefix}-${id}`], ...patiently };
    await manager.query('INSERT INTO commands VALUES (?)', call);
    const reader = (nodes[(at + 1) % nodes.length] as Node).manager;
    const sql = 'SELECT command FROM commands WHERE command = ?';
    expect((await reader.query(sql, { ...call, consistency: 'linearizable' })).rows).toEqual([call.params]);
  }
}

const addressOf = ({ manager }: Node): string => `127.0.0.1:${manager.gossipAddress.port}`;

const pause = (): Promise<void> =>
  new Promise((resolve) => {
    setTimeout(resolve, 100);
  });

/** Clients that write one command after another, each at whichever node is there. */
class Load {
  readonly acknowledged: string[] = [];
  readonly #nodes: readonly Node[];
  readonly #clients: readonly Promise<void>[];
  readonly #lastErrors: Record<string, string> = {};
  #isOver = false;

  constructor(nodes: readonly Node[]) {
    this.#nodes = nodes;
    this.#clients = Array.from({ length: writers }, (_, client) => this.#write(client));
  }

  async #write(client: number): Promise<void> {
    for (let i = 0; !this.#isOver; i++) {
      const command = `${client}.${i}`;
      const { id, write } = this.#nodes[(client + i) % this.#nodes.length] as Node;
      // A failed write may or may not be in the log, as with every database.
      await write(command).then(
        () => void this.acknowledged.push(command),
        (error: unknown) => void (this.#lastErrors[id] = String(error)),
      );
      await pause();
    }
  }

  async goesOn(what: string): Promise<void> {
    const goal = this.acknowledged.length + 50;
    await until(() => this.acknowledged.length >= goal, what).catch(async (cause: unknown) => {
      const health = await Promise.all(this.#nodes.map(({ manager }) => manager.healthCheck()));
      throw new Error(`Writes have stopped: ${JSON.stringify([this.#lastErrors, health])}`, { cause });
    });
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }
}

export async function expectRollingUpgrade(upgrade: Upgrade, { skip }: TestContext): Promise<void> {
  skip(!(await historyHas(upgrade.commit)), `the git history does not have ${upgrade.commit}`);
  const directory = await mkdtemp(join(tmpdir(), 'upgrade-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const [old, current] = [await releasedPackages(upgrade, directory), await currentPackages(directory)];
  const hasSqlAndSessions = upgrade.binding !== null;
  const authority = await createAuthority();
  // Each node keeps its port, as the upgrade guide requires for 0.1.
  const ports = await freePorts(voters.length);
  const sqlDirOf = (packages: Packages, id: string): string =>
    join(directory, `${id}-sql-${packages === old ? 'old' : 'current'}`);
  const start = async (packages: Packages, at: number): Promise<Node> => {
    const nodeId = voters[at] as string;
    const options = {
      nodeId,
      clusterName,
      voters,
      tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
      gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
      dataDir: join(directory, nodeId),
      bind: `127.0.0.1:${ports[at]}`,
      logger: silentLogger,
      // A shorter wait than by default, for each restart.
      ...(upgrade.hasQuorum && { quorum: { beatPeriodMs: 300, quorumTtlMs: 1500 } }),
    };
    const node = await (hasSqlAndSessions
      ? sqlNode(packages, options, sqlDirOf(packages, nodeId))
      : stateMachineNode(packages, options));
    onTestFinished(() => node.manager.stop());
    await node.manager.start();
    return node;
  };

  const nodes = await Promise.all(voters.map((_id, at) => start(old, at)));
  const [first, ...others] = nodes as [Node, ...Node[]];
  await Promise.all(others.map(({ manager }) => manager.joinCluster([addressOf(first)])));
  let count = 0;
  const expectSessionState = async (): Promise<void> => {
    for (const { manager } of nodes)
      expect(decode(await manager.sessions.call('one', encode(''), patiently)).slice(3)).toBe(`${++count}`);
  };
  if (hasSqlAndSessions) {
    await first.manager.query('CREATE TABLE commands (command TEXT)', patiently);
    nodes.forEach(serveSessions);
    await expectSessionState();
  }
  const load = new Load(nodes);
  onTestFinished(() => load.end());
  await load.goesOn('the old cluster takes writes');

  // An old node restarts beside a new one, and a new node leaves beside old ones.
  const steps = [
    { at: 0, packages: current, leaves: true },
    { at: 1, packages: old, leaves: false },
    { at: 0, packages: current, leaves: true },
    { at: 1, packages: current, leaves: false },
    { at: 2, packages: current, leaves: true },
  ];
  for (const [step, { at, packages, leaves }] of steps.entries()) {
    const { id, manager } = nodes[at] as Node;
    if (leaves) await manager.leave();
    await manager.stop();
    // Two SQLite libraries in one process ignore each other's locks, and 0.2 and 0.3 close a connection some time after stop().
    // That deletes the WAL, so the copy may need a retry.
    if (hasSqlAndSessions && packages === current && manager instanceof old.ClusterNetworkManager)
      await vi.waitFor(() => {
        rmSync(sqlDirOf(current, id), { recursive: true, force: true });
        cpSync(sqlDirOf(old, id), sqlDirOf(current, id), { recursive: true });
      }, patiently.timeoutMs);
    const next = (nodes[at] = await start(packages, at));
    await next.manager.joinCluster(nodes.filter((node) => node !== next).map(addressOf));
    // Beside 0.1, it gets a node lease only when a majority is upgraded. Until then it must not disturb the other nodes.
    if (hasSqlAndSessions || packages === current) serveSessions(next);
    await load.goesOn(`writes continue after step ${step}`);
    await until(async () => {
      // 0.1 reports only a status.
      const { status, ready }: Partial<HealthReport> = await next.manager.healthCheck();
      return ready ?? status !== 'unhealthy';
    }, `${id} is ready after step ${step}`);
    if (!hasSqlAndSessions) continue;
    await expectQueries(nodes, `step${step}`);
    await expectNestedCalls(nodes);
    await expectSessionState();
  }
  await load.end();

  await expectSessionState();
  for (const { id, applied, manager } of nodes) {
    expect(await manager.transactions.run(async () => 'committed', patiently)).toBe('committed');
    await until(async () => {
      const commands = await applied();
      const distinct = new Set(commands);
      expect(distinct.size).toBe(commands.length);
      return load.acknowledged.every((command) => distinct.has(command));
    }, `${id} has every acknowledged write`);
    if (upgrade.hasQuorum) await until(() => manager.quorum?.holdsQuorum === true, `${id} holds the quorum`);
  }
}
