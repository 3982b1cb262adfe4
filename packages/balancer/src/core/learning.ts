/**
 * The statistics of the A/B test between adaptive and the learned statement costs. They feed `learningMachine`, which decides.
 *
 * A response is scored relative to the mean latency of its statement, so that cheap statements queued behind expensive ones count. The
 * arms show what a request gains, not what it costs other requests, so overall latency is also compared with the shadow phase.
 */
import { type ActionOf, MachineInstance, type Sink, Stepper } from '@cluster/core';
import { type LearningEvent, learningMachine } from './learning.machine.ts';
import type { PickView } from './strategy.ts';

/** The policy that routed a request: 0 = not part of the test, 1 = adaptive (control), 2 = the learned costs. */
export type Arm = 0 | 1 | 2;
export const [noArm, controlArm, learnedArm] = [0, 1, 2] as const;

export type LearningMode = 'shadow' | 'testing' | 'active' | 'paused';

const shadowResponsesMin = 500;
/** Tenths of the contested requests that the learned costs route. */
const learnedTenths = { testing: 5, active: 9 };
/** A request is contested if the costs of the two choices differ by more than this share. */
const differenceMin = 0.1;
const armResponsesMin = 50;
/** The z-score at which the difference between the arms is significant. */
const zScoreMin = 2;
/** At this count an arm's weight is halved, so that old responses fade. */
const armResponsesMax = 20_000;
const pauseMs = 10_000;
/** The smoothing factor of the mean log latency, and how far that may rise above the shadow phase's. */
const logAlpha = 0.005;
const logRiseMax = Math.log(4);

interface ArmStatistics {
  count: number;
  mean: number;
  squares: number;
}

interface Statistics {
  pausedUntilMs: number;
  /** Mean log latency of all responses: now, and at the end of the shadow phase. NaN before the first. */
  logMs: number;
  logMsBefore: number;
  /** Shadow phase: responses, their predicted and measured latency, the cost of adaptive's choices, and the predicted saving. */
  answers: number;
  expectedMs: number;
  tookMs: number;
  costs: number;
  gains: number;
  usual: ArmStatistics;
  learned: ArmStatistics;
}

export type LearningCheckpoint = Statistics & { readonly mode: LearningMode };

const emptyShadow = { answers: 0, expectedMs: 0, tookMs: 0, costs: 0, gains: 0 };
const emptyArms = (): Pick<Statistics, 'usual' | 'learned'> => ({
  usual: { count: 0, mean: 0, squares: 0 },
  learned: { count: 0, mean: 0, squares: 0 },
});

const stepper = new Stepper(learningMachine);

/** For steps outside of `handle`. The machine emits no effects, so only the trace observer is absent. */
export const untraced: Sink<never> = { observer: null, emit: () => undefined };

/** A response to a request whose latency the learned costs had predicted. */
export interface PredictedResponse {
  readonly arm: Arm;
  readonly tookMs: number;
  readonly expectedMs: number;
  /** The mean latency of its statement. */
  readonly meanMs: number;
}

export class Learning {
  readonly #machine = new MachineInstance<typeof learningMachine, never>(
    'learning',
    stepper,
    (action, nowMs) => this.#perform(action, nowMs),
  );
  #statistics: Statistics = {
    pausedUntilMs: 0,
    logMs: Number.NaN,
    logMsBefore: Number.NaN,
    ...emptyShadow,
    ...emptyArms(),
  };

  constructor() {
    this.#machine.start(undefined, 0, untraced);
  }

  get mode(): LearningMode {
    return this.#machine.snapshot.value;
  }

  /** Assigns a request to an arm, given the learned costs of the endpoints that the two policies chose. */
  assign(controlCost: number, learnedCost: number, { below }: Pick<PickView, 'below'>): Arm {
    const { mode } = this;
    if (mode === 'shadow' || mode === 'paused') {
      this.#statistics.costs += controlCost;
      this.#statistics.gains += controlCost - learnedCost;
      return noArm;
    }
    if (controlCost - learnedCost <= differenceMin * Math.abs(controlCost)) return noArm;
    return below(10) < learnedTenths[mode] ? learnedArm : controlArm;
  }

  observe(response: PredictedResponse, nowMs: number, out: Sink<never>): void {
    const statistics = this.#statistics;
    const { logMs } = statistics;
    const log = Math.log(Math.max(0.01, response.tookMs));
    statistics.logMs = Number.isNaN(logMs) ? log : logMs + logAlpha * (log - logMs);
    if (this.mode === 'paused') {
      if (nowMs < statistics.pausedUntilMs) return;
      this.#machine.send({ type: 'PAUSE_ELAPSED' }, nowMs, out);
    }
    const event = this.mode === 'shadow' ? this.#measureShadow(response) : this.#compareArms(response);
    if (event !== null) this.#machine.send(event, nowMs, out);
  }

  #measureShadow({ tookMs, expectedMs }: PredictedResponse): LearningEvent | null {
    const statistics = this.#statistics;
    statistics.expectedMs += expectedMs;
    statistics.tookMs += tookMs;
    if (++statistics.answers < shadowResponsesMin) return null;
    const predictionRatio = statistics.expectedMs / statistics.tookMs;
    return { type: 'SHADOW_MEASURED', predictionRatio, cost: statistics.costs, gain: statistics.gains };
  }

  #compareArms({ arm, tookMs, meanMs }: PredictedResponse): LearningEvent | null {
    const { usual, learned, logMs, logMsBefore } = this.#statistics;
    if (arm !== noArm) add(arm === learnedArm ? learned : usual, Math.log1p(tookMs / meanMs));
    const advantage = zScore(usual, learned);
    if (advantage < -zScoreMin) return { type: 'LEARNED_ARM_SLOWER' };
    if (logMs > logMsBefore + logRiseMax) return { type: 'LATENCY_REGRESSED' };
    // While active this holds for nearly every response, and would fill the trace with ignored events.
    return advantage > zScoreMin && this.mode === 'testing' ? { type: 'LEARNED_ARM_FASTER' } : null;
  }

  #perform({ type }: ActionOf<typeof learningMachine>, nowMs: number): void {
    const statistics = this.#statistics;
    switch (type) {
      case 'startShadow':
        Object.assign(statistics, emptyShadow);
        return;
      case 'startTest':
        Object.assign(statistics, emptyArms(), { logMsBefore: statistics.logMs });
        return;
      case 'resetArms':
        Object.assign(statistics, emptyArms());
        return;
      case 'startPause':
        statistics.pausedUntilMs = nowMs + pauseMs;
    }
  }

  checkpoint(): LearningCheckpoint {
    return { mode: this.mode, ...this.#statistics };
  }

  restore({ mode, ...statistics }: LearningCheckpoint): void {
    this.#machine.restore({ value: mode, context: {}, timers: [] });
    this.#statistics = statistics;
  }
}

/** Welford's online mean and sum of squares. */
function add(arm: ArmStatistics, value: number): void {
  arm.count++;
  const before = value - arm.mean;
  arm.mean += before / arm.count;
  arm.squares += before * (value - arm.mean);
  if (arm.count < armResponsesMax) return;
  arm.count /= 2;
  arm.squares /= 2;
}

/** By how many standard errors the mean of `a` exceeds that of `b`; 0 while there are too few responses. */
function zScore(a: ArmStatistics, b: ArmStatistics): number {
  if (a.count < armResponsesMin || b.count < armResponsesMin) return 0;
  const variance = a.squares / a.count ** 2 + b.squares / b.count ** 2;
  return variance === 0 ? 0 : (a.mean - b.mean) / Math.sqrt(variance);
}
