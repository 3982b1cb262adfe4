/** What a leader does from the first entry of its term until its leadership ends (thesis 3.4, 3.6.2, 6.4). */
import type { Sink } from '@cluster/core';
import type { ReadRounds } from './read-rounds.ts';
import type { StorageRegistration } from './storage-registration.ts';
import type { Replication } from './replication.ts';
import type { Quiescence } from './quiescence.ts';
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
  readonly registration: StorageRegistration;
  readonly sending: Sending;
  readonly readRounds: ReadRounds;
  readonly transfers: Transfers;
  readonly quiescence: Quiescence;
}

export class Leading {
  readonly #parts: LeaderParts;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  begin(nowMs: number, out: Out): void {
    const { shared, replication, registration, quiescence } = this.#parts;
    shared.role = 'leader';
    shared.leaderId = shared.config.nodeId;
    replication.begin(nowMs, out);
    quiescence.begin(nowMs);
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
    const { shared, replication, registration, readRounds, quiescence } = this.#parts;
    shared.leaderId = null;
    quiescence.end();
    replication.end(out);
    registration.end();
    readRounds.end();
    out.emit({ type: 'cancelTimer', timer: heartbeatTimer });
  }

  /** @returns whether this timer belongs to the leader. */
  fire(timer: string, nowMs: number, out: Out): boolean {
    if (timer !== heartbeatTimer) return false;
    const { shared, replication, sending, readRounds, transfers, quiescence } = this.#parts;
    if (!shared.isLeader) return true;
    // After its process stood still, the others may have elected another leader. So their silence is not excused.
    if (quiescence.isResting && nowMs >= replication.silentUntilMs + shared.config.electionTimeoutMinMs)
      quiescence.end();
    const restMs = quiescence.goOn(out);
    if (restMs !== null) {
      replication.silentUntilMs = nowMs + restMs;
      this.#armHeartbeat(out, restMs);
      return true;
    }
    replication.heartbeat(nowMs, out);
    sending.repeat();
    readRounds.heartbeat(nowMs, out);
    transfers.repeat(out);
    quiescence.askIfQuiet(nowMs, replication.isSettled, out);
    this.#armHeartbeat(out);
    return true;
  }

  /** Called after every input that is more than the answer to a heartbeat. */
  work(nowMs: number, out: Out): void {
    const { replication, quiescence } = this.#parts;
    if (!quiescence.work(nowMs)) return;
    replication.silentUntilMs = Math.min(replication.silentUntilMs, nowMs);
    this.#armHeartbeat(out);
  }

  /** Called after any other input. With the last answer the rest goes on, so the leader need not wake up to count them. */
  goOnResting(nowMs: number, out: Out): void {
    const { replication, quiescence } = this.#parts;
    if (!quiescence.isRenewed || nowMs >= replication.silentUntilMs) return;
    replication.silentUntilMs += quiescence.goOn(out) ?? 0;
    this.#armHeartbeat(out, replication.silentUntilMs - nowMs);
  }

  #armHeartbeat(out: Out, delayMs = this.#parts.shared.config.heartbeatMs): void {
    out.emit({ type: 'setTimer', timer: heartbeatTimer, delayMs });
  }
}
