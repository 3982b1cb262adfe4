/** One process of the bootstrap world: the production engine, on a model of gossip and of a single-voter Raft log. */
import type { Done, Prng } from '@cluster/core';
import { encodeJson } from '@cluster/core/support';
import {
  BootstrapEngine,
  type BootstrapRequest,
  type BootstrapResponse,
  type BootstrapState,
  type LocalLog,
  type LogClaim,
  type Peer,
} from '@cluster/manager/internal';
import type { bootstrapMachine } from '@cluster/manager/machines';
import type { NodePorts, World } from '@cluster/sim';
import type { BootstrapChecker, ModelLog } from './bootstrap-checker.ts';
import { type Calls, simulatedCalls } from './calls.ts';

/** A planted bug. */
export interface BootstrapMutant {
  readonly name: string;
  readonly machine?: typeof bootstrapMachine;
  /** The states in which writes are accepted although they should wait. */
  readonly acceptsIn?: string;
  readonly peer?: (peer: Peer) => Peer;
  /** The term before the first one of a new log. */
  readonly term?: (term: number) => number;
  /** Every promise counts as given, without a request. */
  readonly skipsPromises?: boolean;
}

/** What survives a crash, but not a wiped disk. */
export interface Stored {
  log: ModelLog | null;
  state: BootstrapState;
  hasJoined: boolean;
}

export interface BootstrapRun {
  readonly world: World;
  readonly prng: Prng;
  readonly names: readonly string[];
  readonly checker: BootstrapChecker;
  readonly mutant: BootstrapMutant;
  /** `voters.expect`, or 0. */
  readonly expect: number;
  readonly nodes: ReadonlyMap<string, BootstrapNode>;
  newLog(holder: string, term: number): ModelLog;
  /** Called when a node has bootstrapped, before any other one knows. */
  onBootstrapped(name: string): void;
}

/** A tenth of the defaults. Some faults last longer than `deadMs`. */
export const times = { gossipMs: 60, requestMs: 200, deadMs: 700, diskMs: 20, settleMs: 300 };

interface News {
  /** The time of the world, which also rises across restarts. */
  readonly atMs: number;
  readonly claim: LogClaim;
  readonly incarnation: number;
}

const decode = <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes)) as T;

export class BootstrapNode {
  readonly engine: BootstrapEngine;
  readonly stored: Stored;
  readonly #run: BootstrapRun;
  readonly #ports: NodePorts;
  readonly #gossip: Calls;
  readonly #requests: Calls;
  readonly #known = new Map<string, News & { readonly heardMs: number }>();
  #claim: LogClaim = { type: 'opening' };
  #participants: readonly string[] = [];
  #diskFreeMs = 0;
  #isReplacing = false;

  /** @param joinsAtMs when it begins to contact others; null: it is only contacted. */
  constructor(run: BootstrapRun, ports: NodePorts, stored: Stored, joinsAtMs: number | null) {
    const { world, checker, mutant, expect } = run;
    const { name, clock } = ports;
    [this.#run, this.#ports, this.stored] = [run, ports, stored];
    this.#gossip = simulatedCalls(ports, 'gossip');
    this.#requests = simulatedCalls(ports, 'bootstrap');
    const hasJoined = (): boolean => joinsAtMs !== null && world.nowMs >= joinsAtMs;
    this.engine = new BootstrapEngine({
      nodeId: name,
      clock,
      tracer: ports.tracer,
      machine: mutant.machine,
      settings: { hasVoterList: false, mayPropose: true, expect, isStored: true },
      timings: { settleMs: times.settleMs, discoveryMs: 500, pollMs: 100 },
      mustDiscover: false,
      isNew: false,
      knownPeers: [],
      stored: stored.state,
      peers: () => this.#peers().map((peer) => mutant.peer?.(peer) ?? peer),
      log: () => this.#localLog(),
      hasJoined,
      isAlone: () => false,
      isJoining: () => false,
      isAwaited: () => false,
      announceStartOver: () => undefined,
      hasAskedSeeds: () => true,
      announce: (claim) => void (this.#claim = claim),
      request: (to, request, done) => this.#request(to, request, done),
      store: (state, done) => this.#onDisk(() => (stored.state = state), done),
      replaceLog: (as, term, done) => this.#replaceLog(as === 'alone' ? as : 'waiting', term, done),
      becomeNonMember: () => world.fail('a sole voter is never removed', name),
      onSurveyed: () => stored.log !== null && checker.setFenced(stored.log, this.engine.state === 'fenced'),
      onBug: (error) => world.fail('no core throws', `${name}: ${String(error)}`),
    });
    this.#gossip.serve((_from, news, done) => {
      this.#learn(decode(news));
      done({ ok: true, value: this.#news() });
    });
    this.#requests.serve((_from, request, done) =>
      this.engine.respond(decode(request), (outcome) =>
        done(outcome.ok ? { ok: true, value: encodeJson(outcome.value) } : outcome),
      ),
    );
    const gossip = (): void => {
      clock.setTimer(times.gossipMs, gossip);
      const targets = hasJoined() ? run.names.filter((other) => other !== name) : [...this.#known.keys()];
      const to = run.prng.pick(targets);
      this.engine.refresh();
      // An operator calls `removeNode` for a voter that has lost its disk.
      for (const id of this.engine.situation.stored.voters ?? [])
        if (run.nodes.get(id)?.stored.log === null) this.engine.forget(id);
      if (to !== undefined)
        this.#gossip.ask(
          to,
          this.#news(),
          times.requestMs,
          (outcome) => outcome.ok && this.#learn(decode(outcome.value)),
        );
    };
    this.engine.start();
    gossip();
  }

  /** @returns whether the write was acknowledged. */
  write(value: string): boolean {
    const { checker, mutant, world } = this.#run;
    const { log } = this.stored;
    this.engine.refresh();
    if (log === null || this.#isReplacing) return false;
    if (this.engine.admission !== 'open' && this.engine.state !== mutant.acceptsIn) {
      world.counters.add(this.engine.state === 'fenced' ? 'writesFenced' : 'firstWritesHeld');
      return false;
    }
    const hasLog = ({ state, claim }: Peer): boolean =>
      state === 'alive' && (claim?.type === 'empty' || claim?.type === 'kept');
    const rivals = this.#claim.type === 'empty' ? this.#peers().filter(hasLog) : [];
    log.writes.push(value);
    checker.written(
      log,
      rivals.map(({ id }) => id),
    );
    this.engine.refresh();
    return true;
  }

  #localLog(): LocalLog {
    const log = this.#isReplacing ? null : this.stored.log;
    return {
      id: log?.id ?? null,
      standing: log === null ? 'none' : 'voter',
      voters: log === null ? [] : [log.holder],
      learners: [],
      term: log?.term ?? 0,
      hasLeader: log !== null,
      isBlank: log === null,
      content: (log?.writes.length ?? 0) > 0 ? 'some' : 'none',
      isReplica: false,
      // The growth to more voters is simulated with whole nodes.
      fewestVoters: Math.max(1, this.#run.expect),
    };
  }

  #peers(): readonly Peer[] {
    const nowMs = this.#ports.clock.nowMs();
    return Array.from(this.#known, ([id, { claim, heardMs, incarnation }]) => ({
      id,
      state: nowMs - heardMs > times.deadMs ? 'dead' : 'alive',
      claim,
      expect: this.#run.expect,
      incarnation,
    }));
  }

  #news(): Uint8Array {
    const { name, incarnation } = this.#ports;
    return encodeJson({
      ...Object.fromEntries(this.#known),
      [name]: { atMs: this.#run.world.nowMs, claim: this.#claim, incarnation },
    });
  }

  #learn(news: Readonly<Record<string, News>>): void {
    const { name, clock } = this.#ports;
    const { checker, nodes, prng } = this.#run;
    const size = this.#known.size;
    for (const [id, one] of Object.entries(news))
      if (id !== name && one.atMs > (this.#known.get(id)?.atMs ?? -1))
        this.#known.set(id, { ...one, heardMs: clock.nowMs() });
    this.engine.refresh();
    // The worst moment for a write: this node knows another one, which may not know it yet.
    if (this.#known.size > size && prng.chance(0.1)) this.write('early');
    for (const [id, { claim }] of this.#known) {
      const log = nodes.get(id)?.stored.log;
      const isFollowed = this.engine.state === 'waiting.following' && this.stored.state.holders.includes(id);
      if (log && isFollowed && claim.type === 'kept' && claim.log === log.id) checker.learned(name, log);
    }
  }

  #request(to: string, request: BootstrapRequest, done: Done<BootstrapResponse | null>): void {
    const { checker, mutant, nodes } = this.#run;
    const { name, clock } = this.#ports;
    const { participants, report } = request;
    if (participants !== undefined) this.#participants = participants;
    if (participants !== undefined && mutant.skipsPromises === true)
      return void clock.setTimer(0, () => done({ ok: true, value: { report, isPromised: true } }));
    const ours = this.stored.log;
    this.#requests.ask(to, encodeJson(request), times.requestMs, (outcome) => {
      if (!outcome.ok) return done(outcome);
      const response = decode<BootstrapResponse>(outcome.value);
      const { claim, hasLeader, term } = response.report;
      const theirs = nodes.get(to)?.stored.log;
      const isUnchanged = ours === this.stored.log && report.isDiscardable === (ours?.writes.length === 0);
      const isCurrent = claim.type === 'kept' && claim.log === theirs?.id;
      if (ours && theirs && isUnchanged && isCurrent && report.claim.type === 'kept')
        checker.met(ours, theirs);
      done({ ok: true, value: response });
      if (hasLeader && this.engine.state === 'waiting.following')
        this.#onDisk(() => checker.toldOfLeader(name, term, to));
    });
  }

  #replaceLog(as: 'alone' | 'waiting', term: number, done: Done<void>): void {
    const run = this.#run;
    const { name } = this.#ports;
    this.#isReplacing = true;
    this.#onDisk(() => {
      if (this.stored.log !== null) run.checker.discarded(this.stored.log);
      this.stored.log = as === 'alone' ? run.newLog(name, (run.mutant.term?.(term) ?? term) + 1) : null;
      this.stored.hasJoined = as === 'waiting';
      this.#isReplacing = false;
      run.world.counters.add(as === 'alone' ? 'bootstraps' : 'logsDiscarded');
      if (this.stored.log === null) return;
      run.checker.created(this.stored.log, [
        name,
        ...this.#participants.filter((id) => run.nodes.get(id)?.hasPromised(name) ?? true),
      ]);
      run.onBootstrapped(name);
    }, done);
  }

  /** False if the node has lost its disk since: it cannot be held to its promise then. */
  hasPromised(proposer: string): boolean {
    return this.#run.mutant.skipsPromises === true || this.stored.state.holders.includes(proposer);
  }

  /** Completes in order, after a delay. A crash meanwhile loses the write. */
  #onDisk(write: () => unknown, done?: Done<void>): void {
    const { clock } = this.#ports;
    this.#diskFreeMs =
      Math.max(this.#diskFreeMs, clock.nowMs()) + 0.1 + times.diskMs * this.#run.prng.float();
    clock.setTimer(this.#diskFreeMs - clock.nowMs(), () => {
      write();
      done?.({ ok: true, value: undefined });
    });
  }
}
