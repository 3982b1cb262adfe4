/**
 * The share of datagrams that a path loses in one direction, from numbered datagrams that are answered.
 *
 * Each must arrive, and so must its answer: with loss p in both directions a share of (1 - p)² is answered. One round of some dozen
 * datagrams is too small: at 10 % loss even a hundred leave an error of 3 points. So rounds are summed up while the path stays the same.
 * When the last minute differs from the rounds before by more than chance explains, the path has changed, and the older rounds are dropped.
 */
import type { CheckpointOf } from '@cluster/core';

/** Datagrams of one round. */
export interface LossRound {
  readonly sent: number;
  readonly answered: number;
}

/** An hour of rounds of 15 s. */
const roundsKept = 240;
/** A minute. */
const recentRounds = 4;
/** Standard errors; chance alone goes beyond once in 16,000 rounds. */
const errorsMax = 4;

const total = (rounds: readonly LossRound[]): LossRound => ({
  sent: rounds.reduce((sum, { sent }) => sum + sent, 0),
  answered: rounds.reduce((sum, { answered }) => sum + answered, 0),
});

const hasChanged = (before: LossRound, recent: LossRound): boolean => {
  if (before.sent === 0 || recent.sent === 0) return false;
  const all = (before.answered + recent.answered) / (before.sent + recent.sent);
  const error = Math.sqrt(all * (1 - all) * (1 / before.sent + 1 / recent.sent));
  return Math.abs(before.answered / before.sent - recent.answered / recent.sent) > errorsMax * error;
};

export class PacketLoss {
  #rounds: LossRound[] = [];
  /** Of the round under way. */
  #sent = 0;
  #answered = 0;
  #beganMs: number | null = null;
  #ratio: number | null = null;

  /** 0 … 1; null while no round is over. */
  get ratio(): number | null {
    return this.#ratio;
  }

  /** Whether datagrams were lost recently. Then it is worth sending more, to measure the loss better. */
  get isLossy(): boolean {
    const { sent, answered } = total(this.#rounds.slice(-recentRounds));
    return sent + this.#sent > answered + this.#answered;
  }

  add({ sent, answered }: LossRound, nowMs: number, roundMs: number): void {
    this.#beganMs ??= nowMs;
    this.#sent += sent;
    this.#answered += answered;
    if (nowMs - this.#beganMs < roundMs) return;
    this.#rounds.push({ sent: this.#sent, answered: this.#answered });
    this.#sent = this.#answered = 0;
    this.#beganMs = nowMs;
    const before = this.#rounds.slice(-roundsKept, -recentRounds);
    const recent = this.#rounds.slice(-recentRounds);
    this.#rounds = hasChanged(total(before), total(recent)) ? recent : [...before, ...recent];
    const all = total(this.#rounds);
    this.#ratio = all.sent === 0 ? null : 1 - Math.sqrt(all.answered / all.sent);
  }

  /** Forgets everything after an outage, which is no loss of single datagrams. */
  clear(): void {
    this.restore({ rounds: [], sent: 0, answered: 0, beganMs: null, ratio: null });
  }

  checkpoint() {
    return {
      rounds: this.#rounds,
      sent: this.#sent,
      answered: this.#answered,
      beganMs: this.#beganMs,
      ratio: this.#ratio,
    };
  }

  restore({ rounds, sent, answered, beganMs, ratio }: CheckpointOf<PacketLoss>): void {
    this.#rounds = [...rounds];
    this.#sent = sent;
    this.#answered = answered;
    this.#beganMs = beganMs;
    this.#ratio = ratio;
  }
}
