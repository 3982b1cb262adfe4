// The outages of the troubleshooting guide, on whole nodes in virtual time. packages/sql has those of disk space and certificates.
import { MetricsRegistry } from '@cluster/core';
import { World } from '@cluster/sim';
import { type Database, type Participant } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it, vi } from 'vitest';
import { managerError } from '../../../src/base/errors.ts';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { metricsText } from '../../../src/node/admin-metrics.ts';
import { simulatedManager } from '../../../src/simulated.ts';
import { firingAlerts, lacksPromtool, type Scrape } from '../../testing.ts';

type Manager = ReturnType<typeof simulatedManager>;

const names = ['n1', 'n2', 'n3'];
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

const participantThat = (onPrepare: () => void): Participant => ({
  work: (_id, _statement, done) =>
    done({ ok: true, value: { columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null } }),
  prepare: (_id, done) => {
    onPrepare();
    done({ ok: true, value: 'yes' });
  },
  finish: (_id, _outcome, done) => done({ ok: true, value: undefined }),
  inDoubt: (done) => done({ ok: true, value: [] }),
});

/** A database whose faults the test triggers. */
class FaultyDatabase extends KvDatabase {
  reportDivergence: (problem: string) => void = () => undefined;
  reportCorruption: (reason: string) => void = () => undefined;

  constructor() {
    super();
    this.stateMachine.onCorruption = (listener) => void (this.reportCorruption = listener);
  }

  onProblem(listener: (problem: string) => void): () => void {
    this.reportDivergence = listener;
    return () => undefined;
  }

  /** Stops its Raft log at the next write. */
  fail(): void {
    this.stateMachine.apply = (_batch, done) =>
      done({ ok: false, error: managerError('MANAGER_LOG_FAILED', 'The disk has failed.') });
  }

  /** Applies nothing from now on. */
  hang(): void {
    this.stateMachine.apply = () => undefined;
  }
}

class Nodes {
  readonly world = new World({ seed: 7 });
  /** Prometheus scrapes these. */
  targets = names;
  readonly #managers = new Map<string, Manager>();
  readonly #shards = new Map<string, FaultyDatabase>();
  readonly #hasShard: boolean;
  #config: ManagerConfigInput = {};

  constructor(hasShard = false) {
    this.#hasShard = hasShard;
    for (const name of names)
      this.world.spawn(
        name,
        (ports) => {
          const config = {
            raft,
            voters: { expect: 3 },
            join: names.map((one) => this.seed(one)),
            ...this.#config,
          };
          // The control store loses its quorum before it has the decision.
          const ledger = participantThat(() => this.world.partition([['n1'], ['n2', 'n3']]));
          const participants = name === 'n1' ? { ledger, stock: ledger } : {};
          this.#shards.set(name, new FaultyDatabase());
          const shards = hasShard ? [{ group: 12, name: 'orders', database: this.shardOf(name) }] : [];
          this.#managers.set(
            name,
            simulatedManager(ports, { config, database: new FaultyDatabase(), shards, participants }),
          );
          return {};
        },
        { down: true },
      );
  }

  at(name: string): Manager {
    return this.#managers.get(name) as Manager;
  }

  databaseOf(name: string): FaultyDatabase & Database {
    return this.at(name).database as FaultyDatabase;
  }

  shardOf(name: string): FaultyDatabase {
    return this.#shards.get(name) as FaultyDatabase;
  }

  seed(name: string): string {
    return `${this.world.addressOf(name)}:7946`;
  }

  get leader(): string {
    return names.find((name) => this.world.isUp(name) && this.at(name).leadership.isLeader) ?? 'n1';
  }

  get followers(): readonly [string, string] {
    return names.filter((name) => name !== this.leader) as [string, string];
  }

  async start(name: string, config: ManagerConfigInput = {}): Promise<void> {
    this.#config = config;
    this.world.restart(name);
    await this.world.settle(this.at(name).start());
  }

  /** Its machine is replaced, and Prometheus no longer lists it. */
  lose(name: string): void {
    this.world.crash(name);
    this.world.perform({ type: 'wipe', node: name });
    this.targets = this.targets.filter((one) => one !== name);
  }

  async replace(name: string, config?: ManagerConfigInput): Promise<void> {
    if (this.world.isUp(name)) this.lose(name);
    await this.start(name, config);
    this.targets = [...this.targets, name];
  }

  /** Lets time pass, with a write every two seconds, and scrapes. */
  async scrapeAfter(seconds: number, meanwhile = (): unknown => undefined): Promise<Scrape> {
    for (let passed = 0; passed < seconds; passed += 2) {
      if (this.world.isUp(this.leader))
        this.at(this.leader)
          .query('ADD key 1', this.#hasShard ? { group: 12 } : {})
          .catch(() => undefined);
      meanwhile();
      await this.world.pass(2000);
    }
    const pages: Record<string, string | null> = {};
    for (const name of this.targets) pages[name] = this.world.isUp(name) ? await pageOf(this.at(name)) : null;
    return { atMs: this.world.nowMs, pages };
  }
}

function pageOf(manager: Manager): Promise<string> {
  // A simulated manager does not expose its registry.
  const spy = vi.spyOn(MetricsRegistry.prototype, 'prometheus');
  manager.prometheus();
  const registry = spy.mock.contexts[0] as MetricsRegistry;
  spy.mockRestore();
  return metricsText(manager, registry, { version: '', utilization: () => 0 });
}

/** @returns nothing, or what keeps happening. */
type Outage = (nodes: Nodes) => unknown;

const outages: readonly (readonly [
  what: string,
  alerts: readonly string[],
  begin: Outage,
  reason?: string,
])[] = [
  ['one node is down', ['NodeDown'], (nodes) => nodes.world.crash(nodes.leader)],
  [
    'a node is gone, and so is its target',
    ['VoterMissing', 'PeerUnreachable'],
    (nodes) => nodes.lose(nodes.followers[0]),
  ],
  ['all targets are gone', ['ClusterDown'], (nodes) => names.forEach((name) => nodes.lose(name))],
  ['the quorum is lost', ['NodeNotReady'], (nodes) => nodes.followers.forEach((name) => nodes.lose(name))],
  [
    'a majority has lost its data',
    ['NodeNotReady'],
    async (nodes) => {
      for (const name of ['n1', 'n2']) nodes.lose(name);
      for (const name of ['n1', 'n2']) await nodes.replace(name);
    },
  ],
  [
    'two clusters were bootstrapped',
    ['SplitBrain'],
    async (nodes) => {
      await nodes.replace('n3', { voters: ['n3'], join: [] });
      await nodes.world.settle(nodes.at('n3').query('SET key 1'));
      await nodes.world.settle(
        nodes
          .at('n3')
          .joinCluster(nodes.seed('n1'))
          .catch(() => undefined),
      );
    },
  ],
  [
    'no other node is found',
    ['NodeNotReady'],
    async (nodes) => {
      for (const name of names) nodes.lose(name);
      await nodes.replace('n3');
    },
    'no other node found',
  ],
  [
    'two of three expected voters have met',
    ['NodeNotReady'],
    async (nodes) => {
      for (const name of names) nodes.lose(name);
      for (const name of ['n1', 'n2']) await nodes.replace(name);
    },
    '2 of 3 expected voters',
  ],
  [
    'new nodes wait for one that may hold the data',
    ['NodeNotReady'],
    async (nodes) => {
      const config = { voters: ['n1', 'n2'] };
      for (const name of names) nodes.lose(name);
      for (const name of names) await nodes.replace(name, config);
      await nodes.scrapeAfter(10);
      for (const name of config.voters) nodes.lose(name);
      // The gateway remembers where the data was.
      nodes.world.crash('n3');
      await nodes.start('n3', config);
      await nodes.replace('n2', config);
    },
    'waiting for n1',
  ],
  [
    'two followers cannot connect to each other',
    ['PeerUnreachable'],
    ({ world, followers: [one, other] }) => world.partition([[one], [other]], { isBridged: true }),
  ],
  ['a follower stops applying', ['ReplicaStands'], (nodes) => nodes.databaseOf(nodes.followers[0]).hang()],
  [
    'a long write runs',
    ['WritesBlocked'],
    (nodes) => {
      const { world } = nodes;
      const sinceMs = world.nowMs;
      for (const name of names) {
        const applying = () => ({ index: 1, elapsedMs: world.nowMs - sinceMs });
        nodes.databaseOf(name).hang();
        Object.assign(nodes.databaseOf(name), {
          load: () => ({ queueDepth: 0, utilization: 1, applying: applying() }),
        });
      }
    },
  ],
  [
    'a Raft log has lost entries, and another voter is gone',
    ['NodeNotReady', 'RepairStalled'],
    async (nodes) => {
      for (const name of names) nodes.world.crash(name);
      nodes.world.diskOf('n1').damage('wal/0000000000000001.wal', 'delete');
      for (const name of ['n1', 'n2']) await nodes.start(name, { voters: names });
    },
    'may have lost acknowledged entries',
  ],
  [
    'fsync is slow',
    ['SlowDisk'],
    (nodes) =>
      void Object.assign(nodes.world.diskOf(nodes.followers[0]).options, { syncMs: 1000, accessMs: 1000 }),
  ],
  [
    'the disk of the Raft log is full',
    ['DiskProblem'],
    ({ world, leader }) => world.perform({ type: 'diskFull', node: leader, full: true }),
  ],
  [
    'leaders keep changing',
    ['ManyElections'],
    (nodes) => () => {
      nodes.world.heal();
      nodes.world.partition([[nodes.leader], nodes.followers]);
    },
  ],
  [
    'a replica is corrupt',
    ['ReplicaCorrupt'],
    (nodes) => nodes.databaseOf(nodes.followers[0]).reportCorruption('a checksum is wrong'),
  ],
  [
    'replicas have diverged',
    ['CopiesDiffer'],
    (nodes) => nodes.databaseOf('n2').reportDivergence('they differ'),
  ],
  [
    'a transaction is in doubt',
    ['TransactionInDoubt'],
    (nodes) =>
      void nodes
        .at('n1')
        .transactions.run(async (transaction) => {
          await transaction.query('ADD key 1', [], { participant: 'stock' });
          await transaction.query('ADD key 1', [], { participant: 'ledger' });
        })
        .catch(() => undefined),
  ],
];

const shardOutages: readonly (readonly [what: string, alerts: readonly string[], begin: Outage])[] = [
  ['it is healthy', [], () => undefined],
  [
    'a removed voter keeps running',
    [],
    (nodes) => nodes.world.settle(nodes.at(nodes.leader).removeNode(nodes.followers[0])),
  ],
  ['the whole cluster has no quorum', [], (nodes) => nodes.followers.forEach((name) => nodes.lose(name))],
  ['a replica stops applying', ['ReplicaStands 12'], (nodes) => nodes.shardOf(nodes.followers[0]).hang()],
  ['a replica has failed', ['ShardReplicaLags 12'], (nodes) => nodes.shardOf(nodes.followers[0]).fail()],
  [
    'all replicas have failed',
    ['ShardHasNoLeader 12'],
    (nodes) => names.forEach((name) => nodes.shardOf(name).fail()),
  ],
  [
    'its leader keeps changing',
    ['ManyElections 12'],
    ({ world }) => {
      let turn = 0;
      return () => {
        const isolated = names[turn++ % names.length] as string;
        world.heal();
        world.partition([[isolated], names.filter((name) => name !== isolated)]);
      };
    },
  ],
];

/** @param reason what readiness has to say, so that the outage is the intended one. */
async function alertsOf(begin: Outage, reason = '', nodes = new Nodes()): Promise<readonly string[]> {
  for (const name of names) await nodes.start(name);
  const before = await nodes.scrapeAfter(10);
  const recurring = await begin(nodes);
  const meanwhile = typeof recurring === 'function' ? (recurring as () => unknown) : undefined;
  const [first, second] = [await nodes.scrapeAfter(20, meanwhile), await nodes.scrapeAfter(10, meanwhile)];
  const reports = await Promise.all(nodes.targets.map((name) => nodes.at(name).healthCheck()));
  expect(reports.flatMap(({ reasons }) => reasons).join('\n')).toContain(reason);
  return firingAlerts(before, first, second);
}

describe.skipIf(lacksPromtool)('Prometheus', () => {
  it('raises no alert for a healthy cluster', async () => {
    expect(await alertsOf(() => undefined)).toEqual([]);
  });

  it.for(shardOutages)('for a shard, when %s, raises %j', async ([, alerts, begin]) => {
    const firing = await alertsOf(begin, '', new Nodes(true));
    // An outage may also leave a replica behind, which raises a second alert.
    expect(firing).toEqual(expect.arrayContaining([...alerts]));
    expect(firing.some((alert) => alert.includes(' '))).toBe(alerts.length > 0);
  });

  it.for(outages)('raises an alert when %s', async ([, alerts, begin, reason]) => {
    expect(await alertsOf(begin, reason)).toEqual(expect.arrayContaining([...alerts]));
  });
});
