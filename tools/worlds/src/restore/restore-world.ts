/**
 * Simulates the first start of a restored Raft log, whose voters agree on an index jump. They start at different times, with
 * different clocks. Leaders are crashed or cut off around the jump, so that several targets compete. Finally a minority stays down.
 * In some runs, snapshots and flushes fail, so that leaders that forgo the jump compete with those that propose a target.
 */
import { ClusterError, type Disk, type Done, Prng } from '@cluster/core';
import {
  type Entry,
  type LogStorage,
  type RaftChannel,
  type RaftConfigInput,
  SnapshotFiles,
  type StateMachineSnapshots,
  WriteAheadLog,
} from '@cluster/raft';
import { encodeJump, RaftReplica, type Rules } from '@cluster/raft/internal';
import { type NodePorts, type Process, World } from '@cluster/sim';
import { Client, Requests } from '../raft/clients.ts';
import { encodeCommand, unwritten } from '../raft/commands.ts';
import { History } from '../raft/history.ts';
import { describeReplica } from '../raft/views.ts';
import { Database } from '../repair/database.ts';
import { pass, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';

export interface RestoreMutant {
  readonly name: string;
  readonly rules: Rules;
}

export const restoreInvariants = {
  oneTarget: 'all replicas jump to the same index',
  jumpsFirst: 'no position is issued before the jump',
  oneOutcome: 'either all replicas jump, or none',
  runs: 'no replica stops by itself',
  serves: 'a majority serves, and its replicas catch up',
} as const;

interface Node {
  readonly name: string;
  readonly database: Database;
  /** A voter that was not restored starts empty. */
  readonly isRestored: boolean;
  replica?: RaftReplica;
  /** What it was doing at the previous step. */
  phase?: string;
}

const counted = [
  'acknowledged',
  'jumpsAlone',
  'jumpsBySnapshot',
  'competingTargets',
  'leadersBehindJump',
  'jumpsForgone',
];
const faultsMs = 4000;
const settleMs = 20_000;
const restoredTerm = 7;
const origin = 0x1234_5678 * 2 ** 20;
/** Commands that no client numbers alike, and the request for a jump. */
const restored: readonly Entry[] = [encodeCommand(1_000_001), encodeCommand(1_000_002), encodeJump(0)].map(
  (command, at) => ({
    index: at + 1,
    term: restoredTerm,
    kind: at < 2 ? 'command' : 'noop',
    session: null,
    command,
  }),
);

class RestoreRun {
  readonly #world: World;
  readonly #mutant: RestoreMutant | undefined;
  readonly #history: History;
  readonly #requests = new Requests();
  readonly #nodes: readonly Node[];
  readonly #names: readonly string[];
  readonly #config: Partial<RaftConfigInput>;
  readonly #flushes: boolean;
  readonly #clients: Client[] = [];
  readonly #proposed = new Set<string>();
  #target: number | null = null;
  /** The nodes that cannot compact while the faults last. */
  readonly #failing: readonly string[];
  #hasWarned = false;
  #hasReusedIndex = false;
  #operations = 0;

  constructor(seed: number, { trace, started }: SeedOptions, mutant: RestoreMutant | undefined) {
    const world = (this.#world = new World({ seed, trace }));
    started(world);
    const { prng } = world;
    this.#mutant = mutant;
    this.#history = new History(world);
    this.#names = Array.from({ length: prng.pick([3, 3, 5]) ?? 3 }, (_, i) => `n${i + 1}`);
    const hasEmptyVoter = prng.chance(0.2);
    this.#nodes = this.#names.map((name, at) => ({
      name,
      database: new Database(world, name, this.#history),
      isRestored: at > 0 || !hasEmptyVoter,
    }));
    this.#flushes = prng.chance(0.5);
    this.#config = { preVote: prng.chance(0.8), checkQuorum: prng.chance(0.8) };
    this.#failing = prng.chance(0.4) ? this.#names.filter(() => prng.chance(0.6)) : [];
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    const { prng } = world;
    for (const node of this.#nodes) world.spawn(node.name, (ports) => this.#boot(node, ports));
    for (const name of this.#names.filter(() => prng.chance(0.25))) {
      world.crash(name);
      world.after(prng.below(faultsMs), () => world.restart(name));
    }
    for (let i = 1; i <= 2; i++) world.spawn(`client${i}`, (ports) => this.#client(ports));
    world.onStep(() => {
      for (const node of this.#nodes) this.#observe(node);
      if (this.#hasReusedIndex && this.#target !== null)
        world.fail(restoreInvariants.oneOutcome, `an old index is used despite a jump to ${this.#target}`);
    });
    yield* pass(faultsMs + 1);
    world.heal();
    for (const name of this.#names) world.restart(name);
    // The empty voter counts towards the minority.
    const minority = (this.#names.length - 1) / 2;
    const down = prng
      .shuffle([...this.#nodes])
      .toSorted((a, b) => Number(a.isRestored) - Number(b.isRestored));
    for (const { name } of down.slice(0, minority)) world.crash(name);
    const goal = this.#history.acknowledged + 3;
    yield* this.#expect(() => this.#history.acknowledged >= goal);
    for (const client of this.#clients) client.halt();
    for (const name of this.#names) world.restart(name);
    yield* pass(1000);
    const applied = (): ReadonlySet<unknown> =>
      new Set(this.#nodes.map(({ replica }) => replica?.core.appliedIndex));
    yield* this.#expect(() => applied().size === 1);
    for (const { name, database } of this.#nodes) this.#history.verify(name, database.state);
    return { steps: world.steps, coverage: pickCounts(world, counted) };
  }

  #observe(node: Node): void {
    const world = this.#world;
    const core = world.isUp(node.name) ? node.replica?.core : undefined;
    if (core === undefined || core.lastIndex === 0) return;
    const phase = `${core.role} ${core.awaitsJump} ${core.awaitsJump && `${core.lastIndex}/${core.commitIndex}`}`;
    if (phase === node.phase) return;
    const hasJumped = node.phase?.includes(' true ') === true && !core.awaitsJump;
    node.phase = phase;
    if (hasJumped && core.log.termAt(core.log.firstIndex - 1) === restoredTerm)
      this.#jumped(node, core.log.firstIndex - 1);
    if (core.role !== 'leader') return;
    const last = String(core.log.entryAt(core.lastIndex)?.command);
    const isDryRun = last === String(encodeJump(0));
    if (core.awaitsJump && !isDryRun) this.#proposed.add(last);
    if (core.awaitsJump && this.#proposed.size > 1) world.counters.add('competingTargets');
    if (core.awaitsJump && this.#target !== null) world.counters.add('leadersBehindJump');
    if ((core.awaitsJump || hasJumped) && world.prng.chance(isDryRun ? 0.1 : 0.5))
      world.after(world.prng.exponential(3), () => this.#disturb(node.name));
  }

  #jumped({ name }: Node, target: number): void {
    if (target <= restored.length) return;
    this.#world.counters.add('jumpsAlone');
    if ((this.#target ??= target) !== target)
      this.#world.fail(
        restoreInvariants.oneTarget,
        `${name} jumps to ${target}, and another node to ${this.#target}`,
      );
  }

  #disturb(name: string): void {
    const world = this.#world;
    if (world.nowMs >= faultsMs) return;
    const lastsMs = Math.min(world.prng.between(100, 1500), faultsMs - world.nowMs);
    if (world.prng.chance(0.5)) {
      world.crash(name);
      return void world.after(lastsMs, () => world.restart(name));
    }
    world.partition([[name], this.#names.filter((other) => other !== name)]);
    world.after(lastsMs, () => world.heal());
  }

  *#expect(reached: () => boolean): Scenario {
    if (yield* until(reached, settleMs)) return;
    const replicas = this.#nodes.map(({ name, replica }) => describeReplica(name, replica));
    this.#world.fail(restoreInvariants.serves, `not within ${settleMs} ms: ${replicas.join(', ')}`);
  }

  #client(ports: NodePorts): Process {
    const options = {
      requests: this.#requests,
      servers: this.#names,
      history: this.#history,
      sessionsExpire: false,
    };
    this.#clients.push(
      new Client(this.#world, ports, { ...options, nextOperation: () => ++this.#operations }),
    );
    return {};
  }

  #boot(node: Node, ports: NodePorts): Process {
    const { name, database } = node;
    const { clock, disk, seed, tracer } = ports;
    const world = this.#world;
    const prng = Prng.fromSeed(seed, 'machine');
    const { snapshots, ...inner } = database.open(clock, prng, true);
    const skewMs = prng.between(0, 3_600_000);
    const replica = new RaftReplica(
      { nodeId: name, voters: [...this.#names], ...this.#config },
      {
        clock,
        wallClock: { nowMs: () => ports.wallClock.nowMs() + skewMs },
        channel: this.#channel(node, ports),
        storage: this.#storage(node, disk),
        snapshots: new SnapshotFiles({ disk }),
        stateMachine: {
          ...inner,
          snapshots: snapshots && this.#snapshots(name, snapshots),
          apply: (batch, done) => {
            const early = [...batch.entries, ...batch.sessions].find(
              ({ index }) => index >= restored.length && index < 2 ** 20,
            );
            this.#hasReusedIndex ||= early !== undefined;
            if (early !== undefined && !this.#hasWarned)
              world.fail(restoreInvariants.jumpsFirst, `${name} applies entry ${early.index}`);
            inner.apply(batch, done);
          },
        },
        logger: {
          log: (_level: string, message: string) => {
            if (!message.includes('restart all clients')) return;
            this.#hasWarned = true;
            world.counters.add('jumpsForgone');
            if (!this.#failing.includes(name))
              world.fail(restoreInvariants.jumpsFirst, `${name} forgoes the jump, although it can compact`);
          },
        },
        seed,
        tracer,
      },
      this.#mutant?.rules,
    );
    node.replica = replica;
    replica.onEvent((event) => {
      if (event.type === 'Failed') world.fail(restoreInvariants.runs, `${name}: ${event.error.line}`);
      if (event.type === 'SnapshotInstalled') world.counters.add('jumpsBySnapshot');
    });
    replica.start((outcome) => {
      if (!outcome.ok) return world.fail(restoreInvariants.runs, `${name}: ${outcome.error.line}`);
      this.#requests.serve(ports, replica, (key) => database.state.registers.get(key) ?? unwritten);
    });
    return { stop: () => replica.stop() };
  }

  #snapshots(name: string, snapshots: StateMachineSnapshots): StateMachineSnapshots {
    const orFail = <T>(done: Done<T>, work: () => void): void => {
      if (!this.#failing.includes(name) || this.#world.nowMs >= faultsMs) return work();
      const error = new ClusterError({
        code: 'RAFT_SNAPSHOT_FAILED',
        fault: 'environment',
        message: 'Injected fault.',
        advice: 'Retry.',
      });
      done({ ok: false, error });
    };
    return {
      ...snapshots,
      take: (done) => orFail(done, () => snapshots.take(done)),
      flush: this.#flushes ? (done) => orFail(done, () => snapshots.flush?.(done)) : undefined,
    };
  }

  /** In some terms, a leader reaches only some followers, or none. */
  #channel(node: Node, ports: NodePorts): RaftChannel {
    const channel = ports.messages('raft');
    const { seed } = this.#world;
    return {
      onMessage: (receive) => channel.onMessage(receive),
      send: (to, bytes) => {
        const { role, currentTerm } = node.replica?.core ?? {};
        const isLost =
          role === 'leader' &&
          this.#world.nowMs < faultsMs / 2 &&
          Prng.fromSeed(seed, `${to} ${currentTerm}`).chance(0.5);
        if (!isLost) channel.send(to, bytes);
      },
    };
  }

  /** A write-ahead log that is restored when it is first opened. */
  #storage({ name, isRestored }: Node, disk: Disk): LogStorage {
    const log = new WriteAheadLog({ disk, segmentBytes: 8192, growthBytes: 4096 });
    const hardState = { term: restoredTerm, vote: null };
    const storage = { nodeId: name, voters: this.#names, log: 0, starts: [], missing: 0, origin };
    return {
      write: (groupId, write, done) => log.write(groupId, write, done),
      recover: (groupId, done) =>
        log.recover(groupId, (read) => {
          if (!read.ok || !isRestored || read.value.storage !== null) return done(read);
          const contents = { hardState, storage, entries: restored };
          log.write(groupId, { ...contents, base: null, truncateAfter: null }, (written) =>
            done(written.ok ? { ok: true, value: { ...read.value, ...contents } } : written),
          );
        }),
    };
  }
}

export const restoreWorldWith = (mutant?: RestoreMutant): WorldKind =>
  playedKind({
    name: 'raft-restore',
    mustHappen: counted,
    begin: (seed, options) => new RestoreRun(seed, options, mutant).play(),
  });

export const restoreWorld: WorldKind = restoreWorldWith();
