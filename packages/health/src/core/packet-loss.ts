/**
 * Estimates a path's one-way packet loss from numbered datagrams and their acks.
 *
 * Both the datagram and its ack must arrive: with loss p in each direction, a fraction (1 - p)² is acked. One round of a few dozen
 * datagrams is too small a sample: at 10 % loss, even a hundred leave an error of 3 percentage points. So rounds accumulate while
 * the path is stable. When the last minute differs significantly from the earlier rounds, the path has changed, and the older rounds
 * are dropped.
 */
import type { CheckpointOf } from '@cluster/core/support';

/** Datagrams of one round. */
export interface LossRound {
  readonly sent: number;
  readonly answered: number;
}

/** An hour of rounds of 15 s. */
const roundsKept = 240;
/** A minute. */
const recentRounds = 4;
/** In standard errors; exceeded by chance once in 16,000 rounds. */
const standardErrorsMax = 4;

const total = (rounds: readonly LossRound[]): LossRound => ({
  sent: rounds.reduce((sum, { sent }) => sum + sent, 0),
  answered: rounds.reduce((sum, { answered }) => sum + answered, 0),
});

const hasChanged = (before: LossRound, recent: LossRound): boolean => {
  if (before.sent === 0 || recent.sent === 0) return false;
  const all = (before.answered + recent.answered) / (before.sent + recent.sent);
  const error = Math.sqrt(all * (1 - all) * (1 / before.sent + 1 / recent.sent));
  return Math.abs(before.answered / before.sent - recent.answered / recent.sent) > standardErrorsMax * error;
};

const noLoss = () => ({
  rounds: [] as LossRound[],
  // In the current round.
  sent: 0,
  answered: 0,
  beganMs: null as number | null,
  ratio: null as number | null,
});

export class PacketLoss {
  #state = noLoss();

  /** 0 … 1; null until the first round has ended. */
  get ratio(): number | null {
    return this.#state.ratio;
  }

  /** Whether datagrams were lost recently. Then it is worth sending more, to measure the loss better. */
  get isLossy(): boolean {
    const { sent, answered } = total(this.#state.rounds.slice(-recentRounds));
    return sent + this.#state.sent > answered + this.#state.answered;
  }

  add({ sent, answered }: LossRound, nowMs: number, roundMs: number): void {
    const state = this.#state;
    state.beganMs ??= nowMs;
    state.sent += sent;
    state.answered += answered;
    if (nowMs - state.beganMs < roundMs) return;
    state.rounds.push({ sent: state.sent, answered: state.answered });
    state.sent = state.answered = 0;
    state.beganMs = nowMs;
    const before = state.rounds.slice(-roundsKept, -recentRounds);
    const recent = state.rounds.slice(-recentRounds);
    state.rounds = hasChanged(total(before), total(recent)) ? recent : [...before, ...recent];
    const all = total(state.rounds);
    state.ratio = all.sent === 0 ? null : 1 - Math.sqrt(all.answered / all.sent);
  }

  /** Resets the estimate after an outage, which does not count as packet loss. */
  clear(): void {
    this.#state = noLoss();
  }

  checkpoint() {
    return { ...this.#state };
  }

  restore(saved: CheckpointOf<PacketLoss>): void {
    this.#state = { ...saved, rounds: [...saved.rounds] };
  }
}
