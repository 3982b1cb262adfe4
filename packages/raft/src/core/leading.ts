/** What a leader does from the first entry of its term until its leadership ends (thesis 3.4, 3.6.2, 6.4). */
import type { Sink } from '@cluster/core';
import type { ReadRounds } from './read-rounds.ts';
import type { Registration } from './registration.ts';
import type { Replication } from './replication.ts';
import type { Resting } from './resting.ts';
import type { Sending } from './sending.ts';
import type { Shared } from './state.ts';
import type { Transfers } from './transfer.ts';
import type { RaftEffect } from './inputs-and-effects.ts';

type Out = Sink<RaftEffect>;

const heartbeatTimer = 'heartbeat';

/** The parts of the core that a leader needs. */
export interface LeaderParts {
  readonly shared: Shared;
  readonly replication: Replication;
  readonly registration: Registration;
  readonly sending: Sending;
  readonly readRounds: ReadRounds;
  readonly transfers: Transfers;
  readonly resting: Resting;
}

export class Leading {
  readonly #parts: LeaderParts;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  begin(nowMs: number, out: Out): void {
    const { shared, replication, registration, resting } = this.#parts;
    shared.role = 'leader';
    shared.leaderId = shared.config.nodeId;
    replication.begin(nowMs, out);
    resting.begin(nowMs);
    this.#armHeartbeat(out);
    // A leader appends an entry of its own term first. Entries of earlier leaders are committed only together with such
    // an entry (thesis 3.6.2, 6.4).
    const noop = {
      index: shared.log.lastIndex + 1,
      term: shared.term,
      kind: 'noop',
      session: null,
      command: registration.firstEntry(nowMs),
    } as const;
    replication.append([noop], out);
  }

  end(out: Out): void {
    const { shared, replication, registration, readRounds, resting } = this.#parts;
    shared.leaderId = null;
    resting.end();
    replication.end(out);
    registration.end();
    readRounds.end();
    out.emit({ type: 'cancelTimer', timer: heartbeatTimer });
  }

  /** @returns whether this timer belongs to the leader. */
  fire(timer: string, nowMs: number, out: Out): boolean {
    if (timer !== heartbeatTimer) return false;
    const { shared, replication, sending, readRounds, transfers, resting } = this.#parts;
    if (!shared.isLeader) return true;
    // After its process stood still, the others may have elected another leader. So their silence is not excused.
    if (resting.isResting && nowMs >= replication.silentUntilMs + shared.config.electionTimeoutMinMs)
      resting.end();
    const restMs = resting.goOn(out);
    if (restMs !== null) {
      replication.silentUntilMs = nowMs + restMs;
      this.#armHeartbeat(out, restMs);
      return true;
    }
    replication.heartbeat(nowMs, out);
    sending.repeat();
    readRounds.heartbeat(nowMs, out);
    transfers.repeat(out);
    resting.askIfQuiet(nowMs, replication.isSettled, out);
    this.#armHeartbeat(out);
    return true;
  }

  /** Called after every input that is more than the answer to a heartbeat. */
  work(nowMs: number, out: Out): void {
    const { replication, resting } = this.#parts;
    if (!resting.work(nowMs)) return;
    replication.silentUntilMs = Math.min(replication.silentUntilMs, nowMs);
    this.#armHeartbeat(out);
  }

  /** Called after any other input. With the last answer the rest goes on, so the leader need not wake up to count them. */
  goOnResting(nowMs: number, out: Out): void {
    const { replication, resting } = this.#parts;
    if (!resting.isRenewed || nowMs >= replication.silentUntilMs) return;
    replication.silentUntilMs += resting.goOn(out) ?? 0;
    this.#armHeartbeat(out, replication.silentUntilMs - nowMs);
  }

  #armHeartbeat(out: Out, delayMs = this.#parts.shared.config.heartbeatMs): void {
    out.emit({ type: 'setTimer', timer: heartbeatTimer, delayMs });
  }
}
