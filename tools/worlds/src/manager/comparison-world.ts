/**
 * Simulates `manager.comparison` and the majority vote after it, on two to five replicas that are upgraded one by one. Some writes have
 * another result on the new engine. The Raft log and the database are models: leadership moves at random, proposals are delayed, lost or
 * duplicated, and a repair copies the replica of whichever node leads.
 */
import { Driver, MachineCore, type MachineEffect, type Prng } from '@cluster/core';
import { decodeJson, encodeJson } from '@cluster/core/support';
import { type ComparisonEvent, DivergenceVote, type EngineReport } from '@cluster/manager/internal';
import { comparisonMachine, type divergenceMachine } from '@cluster/manager/machines';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import * as z from 'zod';
import { pass, passForever, type Scenario } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { simulatedCalls } from './calls.ts';
import {
  applyEntry,
  type ComparisonEntry,
  emptyReplica,
  nextStep,
  partCount,
  stateOf,
  type StoredReplica,
} from './comparison-replica.ts';

/** A planted bug. */
export interface ComparisonMutant {
  readonly name: string;
  readonly machine?: typeof comparisonMachine;
  readonly vote?: typeof divergenceMachine | undefined;
}

export const comparisonInvariants = {
  afterUpgrade: 'no comparison starts while the members run different engine versions',
  majorityStands: 'a replica is overwritten only if a majority has other data',
  equal: 'after the faults, all replicas are compared and have the data of the majority',
  ends: 'the comparison ends',
} as const;

const times = { applyMs: 40, pollMs: 400, repairMs: 300, upgradeMs: 4000, faultsMs: 10_000, calmMs: 25_000 };
const stepTimeoutMs = 1000;
const mustHappen = ['starts', 'resumed', 'repairs', 'leaderRepairs', 'noMajority', 'crashes', 'partitions'];
const accepted = { expected: 'comparison message', bytesMax: 1024 };
const checksumRequest = z.object({ block: z.int(), checksum: z.int() });
const report = z.object({
  nodeId: z.string(),
  engine: z.string(),
  state: z.enum(['due', 'scanning', 'scanned', 'compared']).nullable(),
});

interface Member {
  /** The engine version that its next process runs. */
  installed: number;
  replica: StoredReplica;
  isCorrupt: boolean;
}

class Run {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #mutant: ComparisonMutant;
  readonly #isWatched: boolean;
  readonly #names: readonly string[];
  readonly #members: ReadonlyMap<string, Member>;
  readonly #log: ComparisonEntry[] = [];
  #leader = 'n1';

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: ComparisonMutant) {
    this.#world = new World({ seed, trace, ...(watched === undefined ? {} : { network: watched }) });
    started(this.#world);
    this.#prng = this.#world.prng.fork('comparison');
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    this.#names = Array.from({ length: nodes ?? this.#prng.between(2, 5) }, (_, i) => `n${i + 1}`);
    this.#members = new Map(
      this.#names.map((name) => [name, { installed: 1, replica: emptyReplica(1), isCorrupt: false }]),
    );
  }

  *play(): Scenario<SeedResult> {
    const [world, prng] = [this.#world, this.#prng];
    for (const [name, member] of this.#members) {
      world.spawn(name, (ports) => this.#boot(ports, member));
      world.after(prng.between(500, times.upgradeMs), () => {
        member.installed = 2;
        world.crash(name);
        world.restart(name);
      });
    }
    const write = (isAffected: boolean) => (): void =>
      void this.#log.push({ kind: 'write', part: prng.below(partCount), isAffected });
    for (let atMs = 0; atMs < times.faultsMs; atMs += 100) world.after(atMs, write(false));
    for (let left = prng.between(1, 2); left > 0; left--)
      world.after(prng.below(times.upgradeMs), write(true));
    if (this.#isWatched) return yield* passForever();
    for (let atMs = 0; atMs < times.faultsMs; atMs += prng.between(200, 2000))
      world.after(atMs, () => (this.#leader = prng.pick(this.#names) as string));
    const weights = { crashAtDisk: 0, crashTwice: 0 };
    const plan = { nodes: this.#names, durationMs: times.faultsMs, everyMs: 1500, lastsMaxMs: 1000, weights };
    world.schedule(nemesis(world.prng, plan));
    yield* pass(times.faultsMs + times.calmMs);
    const { length } = this.#log;
    yield* pass(times.calmMs / 2);
    if (this.#log.length > length) world.fail(comparisonInvariants.ends, 'the leader still proposes steps');
    this.#checkEqual();
    return { steps: world.steps, coverage: pickCounts(world, mustHappen) };
  }

  /** The lineage that more than half of the replicas share, if there is one. */
  #majority(): string | undefined {
    const all = [...this.#members.values()].map(({ replica }) => replica.lineage);
    return all.find((lineage) => 2 * all.filter((one) => one === lineage).length > all.length);
  }

  #checkEqual(): void {
    const majority = this.#majority();
    if (majority === undefined) return this.#world.counters.add('noMajority');
    for (const [name, { installed, replica }] of this.#members) {
      const state = stateOf(replica, installed);
      if (replica.lineage !== majority || state !== 'compared')
        this.#world.fail(
          comparisonInvariants.equal,
          `${name} is ${state}, with ${replica.lineage} for ${majority}`,
        );
    }
  }

  #boot(ports: NodePorts, member: Member): Process {
    const { clock } = ports;
    const version = member.installed;
    /** They are lost in a restart. */
    const checksums = new Map<number, number>();
    const vote = this.#startVote(ports, member, checksums);
    const comparison = this.#startComparison(ports, member, version);
    const apply = (): void => {
      clock.setTimer(times.applyMs * (0.5 + this.#prng.float()), apply);
      while (!member.isCorrupt && member.replica.applied < this.#log.length) {
        const { replica } = member;
        if (!applyEntry(replica, version, this.#log[replica.applied] as ComparisonEntry)) continue;
        checksums.set(replica.scan.index, replica.scan.sum);
        if (replica.state === 'due') vote.mismatch(replica.scan.index);
      }
    };
    const poll = (): void => {
      clock.setTimer(times.pollMs, poll);
      if (this.#leads(ports.name, member) && !vote.isDeadlocked) comparison.dispatch({ type: 'CHECK_DUE' });
    };
    if (member.isCorrupt) this.#repair(ports, member);
    apply();
    poll();
    return { stop: () => (vote.stop(), comparison.stop()) };
  }

  #leads(name: string, member: Member): boolean {
    return name === this.#leader && !member.isCorrupt;
  }

  #startVote(ports: NodePorts, member: Member, checksums: Map<number, number>): DivergenceVote {
    const { name, clock, tracer } = ports;
    const calls = simulatedCalls(ports, 'checksums');
    const markCorrupt = (reason: string): void => {
      if ((this.#majority() ?? member.replica.lineage) === member.replica.lineage)
        this.#world.fail(comparisonInvariants.majorityStands, `${name}: ${reason}`);
      if (name === this.#leader) this.#world.counters.add('leaderRepairs');
      member.isCorrupt = true;
      checksums.clear();
      this.#repair(ports, member);
    };
    const vote = new DivergenceVote({
      nodeId: name,
      group: 0,
      clock,
      tracer,
      pollMs: times.pollMs,
      machine: this.#mutant.vote,
      members: () => this.#names,
      checksums: {
        of: (block) => checksums.get(block) ?? null,
        onMismatch: () => () => undefined,
        markCorrupt,
      },
      request: (to, request, respond) =>
        calls.ask(to, encodeJson(request), 2 * times.pollMs, (outcome) => {
          if (outcome.ok) respond(decodeJson(z.int().nullable(), outcome.value, accepted));
        }),
      onBug: (error) => this.#world.fail('no core throws', `${name}: ${String(error)}`),
    });
    calls.serve((_from, bytes, done) =>
      done({ ok: true, value: encodeJson(vote.serve(decodeJson(checksumRequest, bytes, accepted))) }),
    );
    return vote;
  }

  /** A corrupt leader steps down. Its successor may have diverged too. */
  #repair(ports: NodePorts, member: Member): void {
    ports.clock.setTimer(times.repairMs, () => {
      const leader = this.#members.get(this.#leader) as Member;
      if (leader.isCorrupt) {
        this.#leader = this.#prng.pick(this.#names) as string;
        return this.#repair(ports, member);
      }
      Object.assign(member, { replica: structuredClone(leader.replica), isCorrupt: false });
      this.#world.counters.add('repairs');
    });
  }

  #startComparison(
    ports: NodePorts,
    member: Member,
    version: number,
  ): Driver<ComparisonEvent, MachineEffect<typeof comparisonMachine>> {
    const { name, clock, tracer } = ports;
    const calls = simulatedCalls(ports, 'engines');
    let [lastStepIndex, hasStarted] = [0, false];
    const status = (index: number): EngineReport => ({
      nodeId: name,
      engine: `engine ${version}`,
      state: member.isCorrupt || member.replica.applied < index ? null : stateOf(member.replica, version),
    });
    calls.serve((_from, bytes, done) =>
      done({ ok: true, value: encodeJson(status(decodeJson(z.int(), bytes, accepted))) }),
    );
    const survey = (): void => {
      const reports = [status(lastStepIndex)];
      for (const nodeId of this.#names.filter((one) => one !== name))
        calls.ask(nodeId, encodeJson(lastStepIndex), 2 * times.pollMs, (outcome) => {
          reports.push(
            outcome.ok ? decodeJson(report, outcome.value, accepted) : { nodeId, engine: null, state: null },
          );
          if (reports.length === this.#names.length) driver.dispatch({ type: 'MEMBERS_REPORTED', reports });
        });
    };
    const propose = (isFirst: boolean): void => {
      if (!isFirst && !hasStarted) this.#world.counters.add('resumed');
      hasStarted = true;
      if (!this.#leads(name, member)) return driver.dispatch({ type: 'STEP_FAILED' });
      let index = Infinity;
      this.#propose(nextStep(member.replica, version, isFirst), (committed) => (index = committed));
      const wait = (leftMs: number): void => {
        if (member.replica.applied >= index) {
          lastStepIndex = index;
          driver.dispatch({ type: 'STEP_APPLIED', state: stateOf(member.replica, version) });
        } else if (leftMs <= 0) driver.dispatch({ type: 'STEP_FAILED' });
        else clock.setTimer(times.applyMs, () => wait(leftMs - times.applyMs));
      };
      wait(stepTimeoutMs);
    };
    const core = new MachineCore(this.#mutant.machine ?? comparisonMachine);
    const driver = new Driver<ComparisonEvent, MachineEffect<typeof comparisonMachine>>({
      node: name,
      name: 'comparison:0',
      core,
      clock,
      tracer,
      view: () => ({ comparison: core.state || 'idle' }),
      execute: (effect) => {
        if (effect.type === 'surveyMembers') survey();
        else if (effect.type === 'proposeStep') propose(effect.isFirst);
      },
      onBug: (error) => this.#world.fail('no core throws', `${name}: ${String(error)}`),
    });
    return driver;
  }

  /** During the faults, a step may be lost, or be committed again long after its proposer has lost the leadership. */
  #propose(step: ComparisonEntry, onCommit: (index: number) => void): void {
    const [world, prng] = [this.#world, this.#prng];
    if (step.kind === 'start') {
      world.counters.add('starts');
      const old = this.#names.filter((name) => this.#members.get(name)?.installed !== step.version);
      if (old.length > 0) world.fail(comparisonInvariants.afterUpgrade, `${old.join(', ')} is not upgraded`);
    }
    const faultRate = world.nowMs < times.faultsMs ? 0.05 : 0;
    if (!prng.chance(faultRate)) world.after(prng.below(20), () => onCommit(this.#log.push(step)));
    if (prng.chance(faultRate)) world.after(prng.below(3000), () => void this.#log.push(step));
  }
}

/** The world with a planted bug, or without one. */
export const comparisonWorldWith = (mutant: ComparisonMutant): WorldKind =>
  playedKind({
    name: 'comparison',
    mustHappen,
    begin: (seed, options) => new Run(seed, options, mutant).play(),
  });

export const comparisonWorld: WorldKind = comparisonWorldWith({ name: 'sound' });
