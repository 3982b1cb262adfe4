/**
 * Detects a leader whose state machine or disk hangs. It still commits, but returns no results, so all writes wait.
 *
 * Elapsed time alone cannot tell a hang from a long write. So the time counts only once a majority has applied what the leader has not.
 */
import type { Clock, Logger } from '@cluster/core';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { LogPort } from '../ports.ts';

const pollMs = 1000;
/** `maxStalenessMs: 0` allows any staleness of reads, but writes must still resume. */
const defaultLagMs = 10_000;

export interface ApplyLagOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly messenger: MessengerComponent;
  readonly maxStalenessMs: number;
  /** By Raft group. */
  readonly logs: () => Iterable<readonly [number, LogPort | null]>;
  /** Adds a listener to a periodic timer. No batch could trigger the poll: with a hung disk, none starts. */
  readonly onTick: (listener: () => void) => void;
}

/** A majority has applied this index, and this node has not. It outlasts the leadership, because the node may be elected again. */
interface Lag {
  readonly index: number;
  readonly voters: readonly string[];
  readonly sinceMs: number;
  isOverdue: boolean;
}

export class ApplyLag {
  readonly #options: ApplyLagOptions;
  readonly #onChange: () => void;
  readonly #lags = new WeakMap<LogPort, Lag>();
  /** The commit indexes at the last poll. A leader that has applied them sends no requests. */
  readonly #committed = new WeakMap<LogPort, number>();
  #polledMs = -Infinity;
  #isStopped = false;

  constructor(options: ApplyLagOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    options.onTick(() => this.#poll());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The voters that have been ahead of this replica for too long; usually none. */
  votersAhead(log: LogPort): readonly string[] {
    const lag = this.#lags.get(log);
    return lag?.isOverdue === true && log.position().appliedIndex < lag.index ? lag.voters : [];
  }

  #poll(): void {
    const { clock, logger, logs, maxStalenessMs } = this.#options;
    if (this.#isStopped || clock.nowMs() - this.#polledMs < pollMs) return;
    this.#polledMs = clock.nowMs();
    for (const [group, log] of logs()) {
      if (log === null) continue;
      const { appliedIndex, commitIndex } = log.position();
      const isBehind = appliedIndex < Math.min(commitIndex, this.#committed.get(log) ?? 0);
      this.#committed.set(log, commitIndex);
      const lag = this.#lags.get(log);
      if (lag === undefined) {
        if (isBehind && log.status().role === 'leader') void this.#compare(group, log);
      } else if (appliedIndex >= lag.index || appliedIndex >= commitIndex) this.#lags.delete(log);
      else if (!lag.isOverdue && clock.nowMs() - lag.sinceMs >= (maxStalenessMs || defaultLagMs)) {
        lag.isOverdue = true;
        const fields = { group, appliedIndex, majorityIndex: lag.index };
        logger.log('warn', 'state machine lags behind the majority: transferring Raft leadership', fields);
        this.#onChange();
      }
    }
  }

  async #compare(group: number, log: LogPort): Promise<void> {
    const { clock, messenger, nodeId } = this.#options;
    const { voters } = log.position();
    const call = { timeoutMs: pollMs, failFast: true };
    const requests = voters
      .filter((id) => id !== nodeId)
      .map(async (id) => {
        const reply = await tryControl(messenger, id, controlMessages.commandRules, { group }, call);
        return { id, index: orThrow(reply).appliedIndex };
      });
    const applied = (await Promise.allSettled(requests))
      .flatMap((response) => (response.status === 'fulfilled' ? response.value : []))
      .toSorted((a, b) => b.index - a.index);
    const index = applied[Math.floor(voters.length / 2)]?.index ?? 0;
    if (index <= log.position().appliedIndex || this.#lags.has(log)) return;
    const ahead = applied.filter((voter) => voter.index >= index).map(({ id }) => id);
    this.#lags.set(log, { index, voters: ahead, sinceMs: clock.nowMs(), isOverdue: false });
  }
}
