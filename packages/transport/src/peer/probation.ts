/**
 * Holds back what a node sends until it has passed the probe of an admission policy, which needs a session and so cannot be part of the
 * handshake. A held message counts as a running handler, so flow control bounds what is held.
 */
import type { ClusterError, Done, Outcome, TimerHandle } from '@cluster/core';
import type { Probe } from '../admission.ts';
import type { Connection } from '../connection.ts';
import { refusalError, refusedAfterSending } from '../errors.ts';
import type { LocalNode } from '../local-node.ts';
import { frameTypes } from '../wire/frame.ts';
import type { CallTable } from './call-table.ts';
import type { Call, CallPlan } from './calls.ts';
import { type Refusal, sessionOver } from './lifecycle/refusal.ts';
import { priorityIndex } from './outgoing.ts';
import type { PeerSession } from './session.ts';

const retryMs = 250;

/** Continues with a message or a response. With an error, it must be dropped instead. */
export type Held = (error: ClusterError | null) => void;

/** The peer on probation. */
interface Peer {
  readonly session: PeerSession;
  readonly connection: Connection | null;
  readonly calls: CallTable<Call>;
  readonly inbound: { probation: Probation | null };
  call(plan: CallPlan, done: Done<Uint8Array>): Call;
}

export class Probation {
  /** The probe in flight, whose response is not held. */
  call: Call | null = null;
  readonly #local: LocalNode;
  readonly #peer: Peer;
  readonly #probe: Probe;
  readonly #held: Held[] = [];
  #retry: TimerHandle | null = null;
  /** It is not null once the peer has failed, or its session has ended. */
  #error: ClusterError | null = null;

  constructor(local: LocalNode, peer: Peer, probe: Probe) {
    this.#local = local;
    this.#peer = peer;
    this.#probe = probe;
  }

  hold(held: Held): void {
    if (this.#error !== null) return held(this.#error);
    this.#held.push(held);
    // The probe precedes the acknowledgement, so a peer that stops after it has still responded.
    this.send();
  }

  /** Sends the probe, unless it is in flight. */
  send(): void {
    const peer = this.#peer;
    if (this.call !== null || this.#error !== null || peer.connection === null) return;
    this.pause();
    const priority = priorityIndex.Critical;
    const timeoutMs = this.#local.config.requestTimeoutMs;
    const plan = { until: 'answer', priority, timeoutMs, borrows: true } as const;
    this.call = peer.call(plan, (outcome) => this.#returned(outcome));
    this.call.send(frameTypes.request, priority, this.#probe.typeId, this.#probe.bytes);
  }

  /** The connection has ended. The next one sends the probe again. */
  pause(): void {
    this.#retry?.cancel();
    this.#retry = null;
  }

  /** Drops what is held. The next session may be with another process, which must not get the probe. */
  abandon(refusal: Refusal = sessionOver): void {
    const error = (this.#error ??= refusedAfterSending(this.#peer.session.peer, refusal));
    this.pause();
    this.call?.cancel(error);
    for (const held of this.#held.splice(0)) held(error);
  }

  #returned(outcome: Outcome<Uint8Array>): void {
    this.call = null;
    if (this.#error !== null) return;
    const verdict = this.#probe.verdictOf(outcome);
    if (verdict === 'admit') {
      this.#peer.inbound.probation = null;
      for (const held of this.#held.splice(0)) held(null);
    } else if (verdict !== null) this.#refuse(verdict);
    else if (this.#peer.connection !== null && this.#local.phase === 'running')
      this.#retry = this.#local.clock.setTimer(retryMs, () => this.send());
  }

  #refuse(refusal: Refusal): void {
    const { calls, connection, session } = this.#peer;
    this.abandon(refusal);
    if (connection !== null)
      this.#local.dispatch({ type: 'PROTOCOL_ERROR', connection: connection.id, refusal });
    for (const call of calls.all())
      if (call.sent) call.fail(refusedAfterSending(session.peer, refusal));
      else call.withdraw(refusalError(session.peer, refusal));
  }
}
