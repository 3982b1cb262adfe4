/**
 * Whether the learned costs of statements choose nodes. They have to earn it, at each router by itself:
 *
 * 1. `shadow`: adaptive chooses. What the learned costs would have chosen is only compared by their own figures. A trial begins when those promise a
 *    gain, and have been about right about the nodes really used.
 * 2. `trial`: wherever the two differ, a coin decides. The learned costs take over when their answers are faster by more than chance explains.
 * 3. `on`: they choose, but for a tenth, which shows whether that is still right. If it is not, there is a pause in the shadow.
 *
 * A statement is judged by how many times its mean time it took, so that light ones which wait behind heavy ones count. The coin shows what a
 * request gains, not what it costs others. So all answers together may not become much slower either than they were in the shadow.
 */

import type { PickView } from './strategy.ts';

/** Who chose the node of a route: neither alone, adaptive, or the learned costs. */
export type Side = 0 | 1 | 2;
const [both, usual, learned] = [0, 1, 2] as const;

const shadowAnswersMin = 500;
const gainMin = 0.01;
/** The largest ratio between the times expected and measured, either way. */
const errorTimesMax = 2.5;
/** Tenths of the choices that the learned costs make, where they differ from adaptive's. */
const learnedTenths = { trial: 5, on: 9 };
/** Smaller differences between the costs of both choices count as none: adaptive chooses. */
const differenceMin = 0.1;
const sideAnswersMin = 50;
/** Differences by more standard errors are no chance. */
const errorsMin = 2;
/** With so many answers on a side, the older half counts no more. */
const sideAnswersMax = 20_000;
const pauseMs = 10_000;
/** Share of the newest answer in the mean logarithm of all, and by how much that may rise above the shadow's: to four times the time. */
const logAlpha = 0.005;
const logRiseMax = Math.log(4);

type Answers = ReturnType<typeof noAnswers>;

const noAnswers = () => ({ count: 0, mean: 0, squares: 0 });

export interface TrialState {
  readonly mode: 'shadow' | 'trial' | 'on';
  readonly pausedUntilMs: number;
  /** Mean logarithm of the time of all answers, now and in the shadow; NaN before the first. */
  logMs: number;
  readonly logMsBefore: number;
  /** In the shadow: the answers, how long they should have taken and took, the cost of adaptive's choices, and how much lower the others were. */
  answers: number;
  expectedMs: number;
  tookMs: number;
  costs: number;
  gains: number;
  /** After it: the answers of both sides. */
  readonly usual: Answers;
  readonly learned: Answers;
}

const beginning = (
  mode: TrialState['mode'],
  { logMs = Number.NaN, logMsBefore = logMs, pausedUntilMs = 0 }: Partial<TrialState> = {},
): TrialState => ({
  mode,
  pausedUntilMs,
  logMs,
  logMsBefore,
  answers: 0,
  expectedMs: 0,
  tookMs: 0,
  costs: 0,
  gains: 0,
  usual: noAnswers(),
  learned: noAnswers(),
});

export class Trial {
  #state = beginning('shadow');

  get mode(): TrialState['mode'] {
    return this.#state.mode;
  }

  /** Decides who chooses, where the two differ. @param costs the learned costs of both choices. */
  side(usualCost: number, learnedCost: number, { below }: Pick<PickView, 'below'>): Side {
    const state = this.#state;
    if (state.mode === 'shadow') {
      state.costs += usualCost;
      state.gains += usualCost - learnedCost;
    }
    if (state.mode === 'shadow' || usualCost - learnedCost <= differenceMin * Math.abs(usualCost))
      return both;
    return below(10) < learnedTenths[state.mode] ? learned : usual;
  }

  /** @param expectedMs by the learned costs. @param meanMs of the statement. */
  answered(side: Side, tookMs: number, expectedMs: number, meanMs: number, nowMs: number): void {
    const state = this.#state;
    const log = Math.log(Math.max(0.01, tookMs));
    state.logMs = Number.isNaN(state.logMs) ? log : state.logMs + logAlpha * (log - state.logMs);
    if (state.mode === 'shadow') {
      if (nowMs < state.pausedUntilMs) return;
      state.expectedMs += expectedMs;
      state.tookMs += tookMs;
      if (++state.answers < shadowAnswersMin) return;
      const error = state.expectedMs / state.tookMs;
      const isRight = error < errorTimesMax && error > 1 / errorTimesMax;
      const isWorthIt = isRight && state.gains > gainMin * state.costs;
      this.#state = beginning(isWorthIt ? 'trial' : 'shadow', { logMs: state.logMs });
      return;
    }
    if (side !== both) add(side === learned ? state.learned : state.usual, Math.log1p(tookMs / meanMs));
    const better = errorsBetween(state.usual, state.learned);
    if (better < -errorsMin || state.logMs > state.logMsBefore + logRiseMax)
      this.#state = beginning('shadow', { logMs: state.logMs, pausedUntilMs: nowMs + pauseMs });
    else if (better > errorsMin && state.mode === 'trial') this.#state = beginning('on', state);
  }

  checkpoint(): TrialState {
    return this.#state;
  }

  restore(state: TrialState): void {
    this.#state = state;
  }
}

/** Welford's mean and sum of squares. */
function add(answers: Answers, value: number): void {
  answers.count++;
  const before = value - answers.mean;
  answers.mean += before / answers.count;
  answers.squares += before * (value - answers.mean);
  if (answers.count < sideAnswersMax) return;
  answers.count /= 2;
  answers.squares /= 2;
}

/** By how many standard errors the mean of `a` is above that of `b`; 0 while there are too few answers. */
function errorsBetween(a: Answers, b: Answers): number {
  if (a.count < sideAnswersMin || b.count < sideAnswersMin) return 0;
  const variance = a.squares / a.count ** 2 + b.squares / b.count ** 2;
  return variance === 0 ? 0 : (a.mean - b.mean) / Math.sqrt(variance);
}
