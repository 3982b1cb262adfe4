/**
 * The pure core of the lease controller: its term, the state of each lease, and the step of each failover.
 *
 * Heartbeats are frequent, so each only updates a timestamp in a map, and is not a state machine event. One timer finds the leases
 * that were silent for too long.
 */
import {
  type InstanceCheckpoint,
  MachineInstance,
  MachineTable,
  packPlain,
  type ProtocolCore,
  type Sink,
  Stepper,
  type TableCheckpoint,
  type TimerInput,
  unpackPlain,
} from '@cluster/core';
import type { MachineStep, TraceView } from '@cluster/core/support';
import { type FailoverStep, nodeOfLease } from '../store/keys.ts';
import type { LeaseTimings } from '../timings.ts';
import { failoverMachine } from './failover.machine.ts';
import { type ElectionEvent, electionMachine } from './election.machine.ts';
import { suspicionMachine } from './suspicion.machine.ts';

/** An input of the core. */
export type LeaseControllerInput =
  | Exclude<ElectionEvent, { type: 'LOADED' }>
  /** The leases that have not ended. */
  | { readonly type: 'LOADED'; readonly leases: readonly string[] }
  | { readonly type: 'LEASE_BEGAN'; readonly lease: string }
  /** The node has ended its lease itself. */
  | { readonly type: 'LEASE_ENDED'; readonly lease: string }
  /** The record of the node's ended lease has been garbage-collected. */
  | { readonly type: 'LEASE_REMOVED'; readonly node: string }
  | { readonly type: 'HEARTBEAT'; readonly lease: string }
  /** The store was slow, so the silence of a node may not be the node's fault. */
  | { readonly type: 'STORE_SLOW' }
  | { readonly type: 'END_COMMITTED'; readonly lease: string }
  | { readonly type: 'END_REFUSED'; readonly lease: string }
  /** A pass begins. `leases`: the ended leases whose failover is unfinished in the control store. */
  | { readonly type: 'FAILOVERS'; readonly leases: readonly string[] }
  /** The reconcilers of this step have processed a revision from after the end of these leases, and have nothing left to do for them. */
  | {
      readonly type: 'SCANNED';
      readonly step: Exclude<FailoverStep, 'done'>;
      readonly finished: readonly string[];
    };

/** An effect of the lease controller's core. */
export type LeaseControllerEffect =
  | { readonly type: 'claim' | 'loadLeases' | 'serve' | 'resign' | 'reconcile' }
  | { readonly type: 'storeStep'; readonly lease: string; readonly step: FailoverStep }
  | { readonly type: 'expireLease'; readonly lease: string };

interface LeaseControllerCheckpoint {
  readonly election: InstanceCheckpoint | null;
  readonly suspicions: TableCheckpoint;
  readonly failovers: TableCheckpoint;
  readonly lastHeartbeats: readonly (readonly [lease: string, atMs: number])[];
  readonly silent: readonly string[];
  readonly dueMs: number | null;
}

const electionStepper = new Stepper(electionMachine);
const suspicionStepper = new Stepper(suspicionMachine);
const failoverStepper = new Stepper(failoverMachine);
const silenceTimer = 'silence';
const doneEvents = { sessions: 'NONE_ORPHANED', transactions: 'ALL_ACKNOWLEDGED', load: 'BALANCED' } as const;

const isElectionEvent = (input: LeaseControllerInput): input is Exclude<ElectionEvent, { type: 'LOADED' }> =>
  input.type === 'WANTED' || input.type === 'UNWANTED' || input.type === 'CLAIMED' || input.type === 'LOST';

/** The pure core of the lease controller. */
export class LeaseControllerCore implements ProtocolCore<LeaseControllerInput, LeaseControllerEffect> {
  readonly #timings: LeaseTimings;
  readonly #election = new MachineInstance<typeof electionMachine, LeaseControllerEffect>(
    'election',
    electionStepper,
    (action, _, out) => out.emit({ type: action.type }),
  );
  readonly #suspicions = new MachineTable<typeof suspicionMachine, LeaseControllerEffect>(
    'suspicion',
    suspicionStepper,
    (lease, _action, _now, out) => out.emit({ type: 'expireLease', lease }),
  );
  readonly #failovers = new MachineTable<typeof failoverMachine, LeaseControllerEffect>(
    'failover',
    failoverStepper,
    (lease, action, _now, out) =>
      out.emit(
        action.type === 'storeStep'
          ? { type: 'storeStep', lease, step: action.params.step }
          : { type: 'reconcile' },
      ),
  );
  /** When the last heartbeat of each lease arrived, in ms. */
  #lastHeartbeats = new Map<string, number>();
  /** The leases that were silent for too long at the last scan. */
  #silent: ReadonlySet<string> = new Set();
  /** When the next scan for silent leases is due. Null: none is scheduled. */
  #dueMs: number | null = null;

  constructor(timings: LeaseTimings) {
    this.#timings = timings;
  }

  get election(): 'standby' | 'claiming' | 'loading' | 'serving' {
    return this.#election.started ? (this.#election.state as 'standby') : 'standby';
  }

  /** Whether this node acknowledges heartbeats. */
  get acknowledgesHeartbeats(): boolean {
    return this.election === 'serving';
  }

  /** The state of a lease at this controller. Undefined if the lease is unknown. */
  stateOf(lease: string): 'live' | 'expiring' | 'ended' | undefined {
    return this.#suspicions.state(lease) as 'live' | undefined;
  }

  /** Whether this lease is valid, so that its heartbeats may be acknowledged. */
  stands(lease: string): boolean {
    return this.stateOf(lease) === 'live';
  }

  /** Whether the failovers let the reconcilers of this step run now. */
  selects(step: FailoverStep): boolean {
    const isExclusive = ([lease]: readonly [string, unknown]): boolean =>
      this.#failovers.state(lease) === 'sessions.exclusive';
    return step === 'sessions' || !this.#failovers.checkpoint().states.some(isExclusive);
  }

  /** Trace view: the election state, the state of each lease, and the step of each failover. */
  view(changed: readonly MachineStep[] | null): TraceView {
    return { election: this.election, ...this.#suspicions.view(changed), ...this.#failovers.view(changed) };
  }

  handle(input: LeaseControllerInput | TimerInput, nowMs: number, out: Sink<LeaseControllerEffect>): void {
    if (!this.#election.started) this.#election.start(undefined, nowMs, out);
    if (input.type === 'TIMER') {
      if (input.timer === silenceTimer) this.#scanForSilence(nowMs, out);
      else this.#failovers.fire(input.timer, nowMs, out);
    } else if (input.type === 'LOADED') {
      if (!this.#election.in('loading')) return;
      for (const lease of input.leases) this.#addLease(lease, nowMs, out);
      this.#election.send({ type: 'LOADED' }, nowMs, out);
    } else if (isElectionEvent(input)) {
      this.#election.send(input, nowMs, out);
      if (!this.#election.in('serving')) this.#clear(out);
    } else if (this.#election.in('serving')) this.#serve(input, nowMs, out);
  }

  checkpoint(): Uint8Array {
    return packPlain({
      election: this.#election.started ? this.#election.checkpoint() : null,
      suspicions: this.#suspicions.checkpoint(),
      failovers: this.#failovers.checkpoint(),
      lastHeartbeats: [...this.#lastHeartbeats],
      silent: [...this.#silent],
      dueMs: this.#dueMs,
    } satisfies LeaseControllerCheckpoint);
  }

  restore(bytes: Uint8Array): void {
    const { election, suspicions, failovers, lastHeartbeats, silent, dueMs } = unpackPlain(
      bytes,
    ) as LeaseControllerCheckpoint;
    if (election !== null) this.#election.restore(election);
    this.#suspicions.restore(suspicions);
    this.#failovers.restore(failovers);
    this.#lastHeartbeats = new Map(lastHeartbeats);
    this.#silent = new Set(silent);
    this.#dueMs = dueMs;
  }

  #serve(
    input: Exclude<LeaseControllerInput, ElectionEvent | { type: 'LOADED' }>,
    nowMs: number,
    out: Sink<LeaseControllerEffect>,
  ): void {
    switch (input.type) {
      case 'LEASE_BEGAN':
        return this.#addLease(input.lease, nowMs, out);
      case 'LEASE_ENDED':
      case 'END_COMMITTED':
        return this.#markEnded(input.lease, nowMs, out);
      case 'LEASE_REMOVED':
        for (const lease of this.#leasesOf(input.node))
          if (this.stateOf(lease) === 'ended') this.#suspicions.remove(lease, out);
        return;
      case 'HEARTBEAT':
        if (this.stands(input.lease)) this.#lastHeartbeats.set(input.lease, nowMs);
        return;
      case 'STORE_SLOW':
        return this.#restartSilences(nowMs);
      case 'END_REFUSED':
        if (this.#suspicions.has(input.lease))
          this.#suspicions.send(input.lease, { type: 'REFUSED' }, nowMs, out);
        return this.#arm(nowMs, out);
      case 'FAILOVERS': {
        const open = new Set(input.leases);
        for (const [lease] of this.#failovers.checkpoint().states)
          if (!open.has(lease)) this.#failovers.remove(lease, out);
        for (const lease of open) if (!this.#failovers.has(lease)) this.#failovers.add(lease, nowMs, out);
        return;
      }
      case 'SCANNED': {
        const type = doneEvents[input.step];
        for (const lease of input.finished)
          if (this.#failovers.has(lease)) this.#failovers.send(lease, { type }, nowMs, out);
      }
    }
  }

  #addLease(lease: string, nowMs: number, out: Sink<LeaseControllerEffect>): void {
    // A lease that has ended stays ended, although stale watch events for it may still arrive.
    if (this.#suspicions.has(lease)) return;
    for (const last of this.#leasesOf(nodeOfLease(lease))) {
      this.#suspicions.remove(last, out);
      this.#lastHeartbeats.delete(last);
    }
    this.#suspicions.add(lease, nowMs, out);
    this.#lastHeartbeats.set(lease, nowMs);
    this.#arm(nowMs, out);
  }

  #leasesOf(node: string): string[] {
    const { states } = this.#suspicions.checkpoint();
    return states.map(([lease]) => lease).filter((lease) => nodeOfLease(lease) === node);
  }

  #markEnded(lease: string, nowMs: number, out: Sink<LeaseControllerEffect>): void {
    if (this.#suspicions.has(lease)) this.#suspicions.send(lease, { type: 'COMMITTED' }, nowMs, out);
    this.#lastHeartbeats.delete(lease);
  }

  #restartSilences(nowMs: number): void {
    for (const lease of this.#lastHeartbeats.keys()) this.#lastHeartbeats.set(lease, nowMs);
  }

  #scanForSilence(nowMs: number, out: Sink<LeaseControllerEffect>): void {
    const lateMs = nowMs - (this.#dueMs ?? nowMs);
    this.#dueMs = null;
    // The timer is late, so this process was suspended or busy, and has not read the heartbeats that arrived meanwhile.
    if (lateMs > this.#timings.slowReadMs) this.#restartSilences(nowMs);
    const silent = [...this.#lastHeartbeats]
      .filter(([lease, atMs]) => nowMs - atMs >= this.#timings.outlastMs && this.stands(lease))
      .map(([lease]) => lease);
    // After a process pause, timers fire before the heartbeats that arrived meanwhile are read. So only the second consecutive scan
    // ends a lease. Otherwise a pause of the lease controller could end all leases together, and with them the sessions.
    for (const lease of silent)
      if (this.#silent.has(lease)) this.#suspicions.send(lease, { type: 'TTL_EXPIRED' }, nowMs, out);
    this.#silent = new Set(silent);
    this.#arm(nowMs, out);
  }

  /** Sets the timer to the earliest time at which a lease may have been silent for too long. */
  #arm(nowMs: number, out: Sink<LeaseControllerEffect>): void {
    if (this.#dueMs !== null) return;
    const heartbeats = [...this.#lastHeartbeats]
      .filter(([lease]) => this.stands(lease))
      .map(([, atMs]) => atMs);
    if (heartbeats.length === 0) return;
    // Waits for at least `collectMs`, so that one scan finds all leases that went silent together.
    const delayMs = Math.max(
      this.#timings.collectMs,
      Math.min(...heartbeats) + this.#timings.outlastMs - nowMs,
    );
    this.#dueMs = nowMs + delayMs;
    out.emit({ type: 'setTimer', timer: silenceTimer, delayMs });
  }

  #clear(out: Sink<LeaseControllerEffect>): void {
    for (const [lease] of this.#suspicions.checkpoint().states) this.#suspicions.remove(lease, out);
    for (const [lease] of this.#failovers.checkpoint().states) this.#failovers.remove(lease, out);
    this.#lastHeartbeats.clear();
    this.#silent = new Set();
    if (this.#dueMs !== null) out.emit({ type: 'cancelTimer', timer: silenceTimer });
    this.#dueMs = null;
  }
}
