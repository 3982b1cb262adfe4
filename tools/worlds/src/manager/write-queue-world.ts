/**
 * Simulates `transactions.interactive` and `transactions.writeQueue` on three replicas, through crashes, partitions and leader changes. The
 * machines and the database lock (`LogParticipant`) are production code. The Raft log, the database and its speculative execution are
 * models.
 *
 * A run has five phases: faults, during which clients also abandon transactions; recovery; a steady phase, in which the lock has to prevent
 * all conflicts, and has to be fair; a phase with one client, whose node keeps the lock until another writes; and a partition of a node
 * that keeps it.
 */
import type { Prng } from '@cluster/core';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import type { InteractiveTransactionsOptions } from '@cluster/transactions/database';
import { pass, passForever, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { LogSimulation } from './log-simulation.ts';
import { ListNode, type ListRun, writeQueueInvariants } from './write-queue-node.ts';
import { ListReplica, type ReplicaBugs } from './write-queue-replica.ts';

export { writeQueueInvariants };

/** A planted bug. */
export interface WriteQueueMutant extends ReplicaBugs {
  readonly name: string;
  readonly machines?: NonNullable<InteractiveTransactionsOptions['machines']>;
  readonly isBarrierSkipped?: boolean;
}

const times = { faultsMs: 4000, recoveryMs: 8000, steadyMs: 1500, endMs: 5000, aloneMs: 12_000 };
/** A request for a place in the queue can arrive just after a release, and then takes the lock ahead of the waiting writes. */
const refusalsMax = 2;
const mustHappen = [
  'commits',
  'groupCommits',
  'conflicts',
  'commitsInDoubt',
  'errorsConfirmed',
  'rollbacksConfirmed',
  'resultsUnconfirmed',
  'transactionsAbandoned',
  'lockRequestsFailed',
  'locksExpired',
  'plainWrites',
  'sessionWrites',
  'leaderChanges',
  'crashes',
  'pauses',
  'partitions',
];

class Run implements ListRun {
  readonly world: World;
  readonly prng: Prng;
  readonly mutant: WriteQueueMutant;
  readonly log: LogSimulation<ListReplica>;
  readonly rejected = new Set<string>();
  phase: ListRun['phase'] = 'faults';
  acknowledged = 0;
  readonly #names: readonly string[];
  readonly #isWatched: boolean;
  readonly #nodes = new Map<string, ListNode>();
  /** How often the lock has refused each write of the steady phase. */
  readonly #refusals = new Map<string, number>();
  #entries = 0;

  constructor(seed: number, { trace, started, nodes = 3, watched }: SeedOptions, mutant: WriteQueueMutant) {
    const world = (this.world = new World({
      seed,
      trace,
      ...(watched === undefined ? {} : { network: watched }),
    }));
    started(world);
    this.prng = world.prng.fork('write queue');
    this.mutant = mutant;
    this.#isWatched = watched !== undefined;
    this.#names = Array.from({ length: nodes }, (_, i) => `n${i + 1}`);
    const make = (): ListReplica => new ListReplica(mutant);
    this.log = new LogSimulation(world, this.#names, make, { unrest: 0.05 });
    const { truth } = this.log;
    truth.onCommit = ({ id, read }) => {
      if (read !== truth.state.last)
        world.fail(
          writeQueueInvariants.serializable,
          `${id} has read ${read}, and follows ${truth.state.last}`,
        );
      if (this.rejected.has(id))
        world.fail(writeQueueInvariants.outcome, `${id} was rejected, and is applied`);
    };
    truth.onEntry = (entry, outcome) => {
      this.#entries++;
      if (entry.kind !== 'append' || outcome !== 'writeRefused' || this.phase !== 'steady') return;
      const refusals = (this.#refusals.get(entry.id) ?? 0) + 1;
      this.#refusals.set(entry.id, refusals);
      if (refusals > refusalsMax)
        world.fail(writeQueueInvariants.fair, `${entry.id} was refused ${refusals} times`);
    };
  }

  *play(): Scenario<SeedResult> {
    const { world } = this;
    for (const name of this.#names) world.spawn(name, (ports) => this.#boot(ports));
    if (this.#isWatched) {
      this.#calm();
      return yield* passForever();
    }
    const weights = { crashAtDisk: 0, crashTwice: 0, drift: 0 };
    const plan = { nodes: this.#names, durationMs: times.faultsMs, everyMs: 600, lastsMaxMs: 3500, weights };
    world.schedule(nemesis(world.prng, plan));
    yield* pass(times.faultsMs);
    this.#calm();
    yield* pass(times.recoveryMs);
    this.phase = 'steady';
    for (const node of this.#nodes.values()) node.startClients();
    yield* pass(times.steadyMs);
    yield* this.#drain();
    yield* this.#runAlone();
    yield* this.#drain();
    yield* this.#cutOffHolder();
    yield* this.#drain();
    return { steps: world.steps, coverage: pickCounts(world, mustHappen) };
  }

  /** Whether clients begin further transactions. */
  get isBusy(): boolean {
    return this.#isWatched || this.phase === 'faults' || this.phase === 'steady';
  }

  *#drain(): Scenario {
    this.phase = 'end';
    if (!(yield* until(() => this.#open() === null, times.endMs)))
      this.world.fail(writeQueueInvariants.ends, this.#open() ?? '');
  }

  /** One client commits with pauses. At the end, any node writes while the lock is kept. */
  *#runAlone(): Scenario {
    const { truth } = this.log;
    const anyNode = (): ListNode => this.prng.pick([...this.#nodes.values()]) as ListNode;
    const [entries, size] = [this.#entries, truth.state.ids.size];
    this.phase = 'alone';
    anyNode().runAlone();
    yield* pass(times.aloneMs);
    const perCommit = (this.#entries - entries) / (truth.state.ids.size - size);
    if (perCommit > 1.5) this.world.fail(writeQueueInvariants.oneEntry, `${perCommit} entries per commit`);
    anyNode().write(() => undefined);
    yield* pass(1000);
  }

  /** The others release the lock that a node keeps, and write. That node does not learn of it, and runs a further transaction. */
  *#cutOffHolder(): Scenario {
    const { world } = this;
    const name = this.#names.find((one) => one !== this.log.leader) ?? '';
    const [holder, leader] = [this.#nodes.get(name), this.#nodes.get(this.log.leader ?? '')];
    let isCommitted = false;
    // The pause after the last contention.
    yield* pass(8000);
    holder?.transact('holder', () => (isCommitted = true), 'commit');
    yield* until(() => isCommitted, times.endMs);
    world.partition([[name], this.#names.filter((one) => one !== name)]);
    leader?.releaseLock(this.log.truth.state.holder?.id ?? '');
    leader?.write(() => holder?.transact('holder', () => undefined, 'rollback'));
    yield* pass(2000);
    world.heal();
  }

  #calm(): void {
    this.phase = 'recovery';
    this.log.calm();
  }

  #open(): string | null {
    for (const [name, { waiting }] of this.#nodes)
      if (waiting > 0) return `${waiting} clients wait at ${name}`;
    const { holder } = this.log.truth.state;
    return holder && `${holder.id} holds the lock`;
  }

  #boot(ports: NodePorts): Process {
    const node = new ListNode(this, ports);
    this.#nodes.set(ports.name, node);
    node.startClients();
    return {};
  }
}

/** The world with a planted bug, or without one. */
export const writeQueueWorldWith = (mutant: WriteQueueMutant): WorldKind =>
  playedKind({
    name: 'write-queue',
    mustHappen,
    begin: (seed, options) => new Run(seed, options, mutant).play(),
  });

export const writeQueueWorld: WorldKind = writeQueueWorldWith({ name: 'sound' });
