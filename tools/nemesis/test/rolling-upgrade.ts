/**
 * Real sockets and directories: four hosts of placed shards are upgraded from the previous release one by one, downgraded before the last
 * one, and upgraded again. Meanwhile the nodes and a client of each release write, and no write may fail.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { freePorts, historyHas } from '@cluster/programs';
import { decode, encode, until } from '@cluster/sim/testing';
import { expect, onTestFinished, type TestContext } from 'vitest';
import { currentPackages, type Packages, type Release, releasedPackages, releases } from './released.ts';

const previous = releases.at(-1) as Release;
const clusterName = 'upgraded';
const ids = ['n1', 'n2', 'n3', 'n4'];
const shardCount = 4;
/** The main database and the shards. */
const groups = [0, ...Array.from({ length: shardCount }, (_, at) => 3 + at)];
const patiently = { timeoutMs: 60_000 };
/** What `stallToleranceMs` below makes of `coordination.leaseTtlMs`. */
const leaseTtlMs = 16_000;
const insert = 'INSERT INTO commands VALUES (?)';

type Node = ClusterNetworkManager;
type Writer = Pick<Node, 'query'>;

/** A session responds with its node and its number of requests. If the request names another session, it adds that one's response. */
function serveSessions({ nodeId, sessions }: Node): void {
  sessions.serve((_session, saved) => {
    let count = saved?.[0] ?? 0;
    return {
      handle: async (request) => {
        const own = `${nodeId}:${++count}`;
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
    await Promise.allSettled(
      nodes.map(({ nodeId, sessions }) => sessions.migrate(nodeId, nodeId, { timeoutMs: 5000 })),
    );
    for (const [at, { nodeId, sessions }] of nodes.entries()) {
      const next = (nodes[(at + 1) % nodes.length] as Node).nodeId;
      const route = decode(await sessions.call(nodeId, encode(next), patiently));
      if (route.replaceAll(/:\d+/g, '') !== `${nodeId} ${next}`) return false;
    }
    return true;
  }, 'each node owns the session with its name');
}

/** Every node is ready, and every placed shard has three voting replicas and no move. */
const untilSettled = (nodes: readonly Node[], arePlaced: boolean, when: string): Promise<void> =>
  until(async () => {
    await setTimeout(500);
    const { nodes: all, shards = [] } = await (nodes[0] as Node).status();
    if (all.filter(({ health }) => health?.ready === true).length < ids.length) return false;
    if (!arePlaced) return true;
    return (
      shards.length === shardCount &&
      shards.every(
        ({ hosts, move }) => !move && hosts.filter(({ state }) => state === 'voting').length === 3,
      ) &&
      ids.every((id) => shards.some(({ hosts }) => hosts.some((host) => host.id === id)))
    );
  }, `the cluster is settled ${when}`);

/** Each writer inserts one row after another, into each database in turn. */
class Load {
  readonly acknowledged = new Map(groups.map((group) => [group, [] as string[]]));
  readonly failures: string[] = [];
  readonly #writers = new Map<string, { isOver: boolean; writes: number; work?: Promise<void> }>();
  #rows = 0;

  add(name: string, writer: Writer): void {
    const state: { isOver: boolean; writes: number; work?: Promise<void> } = { isOver: false, writes: 0 };
    const write = async (): Promise<void> => {
      for (; !state.isOver; state.writes++, await setTimeout(300)) {
        const [group = 0, row] = [groups[state.writes % groups.length], `${name}.${this.#rows++}`];
        await writer.query(insert, { params: [row], group, ...patiently }).then(
          () => this.acknowledged.get(group)?.push(row),
          (error: unknown) => this.failures.push(`${row} in group ${group}: ${String(error)}`),
        );
      }
    };
    state.work = write();
    this.#writers.set(name, state);
  }

  /** Waits for the write in flight. */
  async remove(name: string): Promise<void> {
    const state = this.#writers.get(name);
    this.#writers.delete(name);
    if (state !== undefined) state.isOver = true;
    await state?.work;
  }

  /** Every writer writes to every database. */
  async untilProgress(when: string): Promise<void> {
    const goals = [...this.#writers.values()].map((state) => [state, state.writes + groups.length] as const);
    await until(() => goals.every(([{ writes }, goal]) => writes >= goal), `writes continue ${when}`);
  }

  async end(): Promise<void> {
    await Promise.all([...this.#writers.keys()].map((name) => this.remove(name)));
  }
}

export interface Upgrade {
  /** Partition quorum needs a list of voters, so the shards are then not placed. */
  readonly hasQuorum: boolean;
  /** How many of the three upgraded nodes are downgraded. */
  readonly downgrades: 1 | 3;
}

export async function expectRollingUpgrade(
  { downgrades, hasQuorum }: Upgrade,
  { skip }: TestContext,
): Promise<void> {
  skip(!(await historyHas(previous.commit)), `the git history does not have ${previous.commit}`);
  const directory = await mkdtemp(join(tmpdir(), 'upgrade-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const [old, current] = [await releasedPackages(previous, directory), await currentPackages(directory)];
  const authority = await createAuthority();
  const addresses = (await freePorts(2 * ids.length)).map((port) => `127.0.0.1:${port}`);
  const placement = hasQuorum ? {} : ({ replicas: 3, balanceBy: 'count' } as const);
  const lockLosses: string[] = [];
  const start = async (packages: Packages, at: number, isFirst: boolean): Promise<Node> => {
    const { ClusterNetworkManager: Manager, sqlite } = packages as Required<Packages>;
    const nodeId = ids[at] as string;
    const node = await Manager.create({
      nodeId,
      clusterName,
      voters: hasQuorum ? ids : { expect: 3 },
      bootstrap: isFirst ? 'auto' : 'never',
      tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
      gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
      dataDir: join(directory, nodeId),
      bind: addresses[at],
      transport: { bind: addresses[ids.length + at] },
      join: addresses.slice(0, ids.length),
      logger: {
        log: (_level, message, fields) => {
          if (message === 'lock lost') lockLosses.push(String(fields?.['reason']));
        },
      },
      stallToleranceMs: 2000,
      database: sqlite({ dir: join(directory, `${nodeId}-sql`) }),
      shards: { count: shardCount, ...placement, open: ({ dir }) => sqlite({ dir }) },
      // A shorter wait than by default, for each restart.
      ...(hasQuorum && { quorum: { quorumTtlMs: 1500 } }),
    });
    onTestFinished(() => node.stop());
    await node.start();
    serveSessions(node);
    return node;
  };

  const nodes = await Promise.all(ids.map((_id, at) => start(old, at, true)));
  for (const group of groups)
    await (nodes[0] as Node).query('CREATE TABLE commands (command TEXT)', { group, ...patiently });
  await untilSettled(nodes, !hasQuorum, 'at the start');
  const load = new Load();
  for (const node of nodes) load.add(node.nodeId, node);
  for (const [clientId, { ClusterClient }] of Object.entries({ old, current })) {
    const client = await ClusterClient.connect({
      clusterName,
      nodes: addresses.slice(ids.length),
      tls: await issueClientCertificate(authority, { clusterName, clientId }),
      logger: silentLogger,
      connectTimeoutMs: patiently.timeoutMs,
    });
    onTestFinished(() => client.stop());
    load.add(clientId, client);
  }
  onTestFinished(() => load.end());

  let [calls, token, restarts] = [0, 0, 0];
  /** Restarts a node, while the next one holds a lock, which the restarted one then takes over. */
  const restart = async (at: number, packages: Packages, when: string): Promise<void> => {
    const [node, neighbour] = [nodes[at] as Node, nodes[(at + 1) % ids.length] as Node];
    let held = await neighbour.locks.acquire('job', patiently);
    // Readiness does not cover the control store, which may have been bootstrapped only now, with fewer voters.
    await until(() => node.survives().nodes >= 1, `${node.nodeId} can be spared`);
    restarts++;
    await load.remove(node.nodeId);
    await node.leave();
    await node.stop();
    const next = (nodes[at] = await start(packages, at, false));
    load.add(next.nodeId, next);
    await untilSettled(nodes, !hasQuorum, when);
    await load.untilProgress(when);
    expect(load.failures, `the failed writes ${when}`).toEqual([]);

    // If the process is starved of CPU, the controller election can outlast the holder's node lease.
    await until(async () => {
      const rival = await next.locks.tryAcquire('job');
      if (held.isHeld()) {
        expect(rival, `a second holder ${when}`).toBeNull();
        return true;
      }
      await rival?.release();
      held = await neighbour.locks.acquire('job', patiently);
      // The lease must be renewed in this mix of releases.
      await setTimeout(leaseTtlMs);
      return false;
    }, `${neighbour.nodeId} keeps the lock ${when}`);
    const taking = next.locks.acquire('job', patiently);
    await held.release();
    await using taken = await taking;
    expect(held.fencingToken).toBeGreaterThan(token);
    expect((token = taken.fencingToken)).toBeGreaterThan(held.fencingToken);
    await expectNestedCalls(nodes);
    for (const { sessions } of nodes)
      expect(decode(await sessions.call('one', encode(''), patiently)).slice(3)).toBe(`${++calls}`);
  };
  const allButLast = [...ids.keys()].slice(0, -1);
  for (const at of allButLast) await restart(at, current, `after the upgrade of ${ids[at]}`);
  const downgraded = allButLast.slice(0, downgrades);
  for (const at of downgraded) await restart(at, old, `after the downgrade of ${ids[at]}`);
  for (const at of [...downgraded, ids.length - 1])
    await restart(at, current, `after the final upgrade of ${ids[at]}`);
  await load.end();

  expect(load.failures).toEqual([]);
  for (const reason of lockLosses) expect(reason).toMatch(/no lease heartbeat was acknowledged/);
  expect(lockLosses.length, 'the locks that were lost').toBeLessThan(restarts / 2);
  for (const node of nodes) {
    expect(await node.transactions.run(async () => 'committed', patiently)).toBe('committed');
    for (const [group, acknowledged] of load.acknowledged) {
      const { rows } = await node.read('SELECT command FROM commands', { group, ...patiently });
      expect(rows.flat().map(String).toSorted()).toEqual(acknowledged.toSorted());
    }
    if (hasQuorum) await until(() => node.quorum?.holdsQuorum === true, `${node.nodeId} holds the quorum`);
  }
}
