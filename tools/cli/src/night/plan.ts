/** Decides before a night run which tasks it must finish. */
import type { Stage, Task } from './task.ts';

export interface PlannedStage {
  readonly stage: Stage;
  /** Its share of the run. */
  readonly seconds: number;
  readonly tasks: readonly Task[];
  /** What does not fit into that share. */
  readonly omitted: readonly string[];
}

export interface PlanOptions {
  readonly seconds: number;
  readonly jobs: number;
  /** The caller has named the parts, so their stages share all the time. */
  readonly areNamed: boolean;
}

const firstPeriodSeconds = 3600;
/** For starting the run, and for stopping its last commands. */
const reserveSeconds = 15;

export function planNight(stages: readonly Stage[], options: PlanOptions): PlannedStage[] {
  const { jobs, areNamed } = options;
  const total = options.seconds - reserveSeconds;
  const first = Math.min(total, firstPeriodSeconds);
  const chosen = stages.filter(({ period }) => !areNamed || period !== 'again');
  const isFirst = ({ period }: Stage): boolean => period === 'first';
  return chosen.map((stage) => {
    const rivals = chosen.filter((other) => areNamed || isFirst(other) === isFirst(stage));
    const weights = rivals.reduce((sum, { weight }) => sum + weight, 0);
    const seconds = ((areNamed ? total : isFirst(stage) ? first : total - first) * stage.weight) / weights;
    const all = stage.tasks(seconds);
    // As they will run: each task in the lane that is free first.
    const lanes = Array.from({ length: stage.alone ? 1 : jobs }, () => 0);
    const tasks = all.filter((task) => {
      const startsAt = Math.min(...lanes);
      if (startsAt + task.seconds > seconds) return false;
      lanes[lanes.indexOf(startsAt)] = startsAt + task.seconds;
      return true;
    });
    const omitted = all.filter((task) => !tasks.includes(task)).map(({ name }) => name);
    return { stage, seconds, tasks, omitted: [...omitted, ...(stage.omits?.(seconds) ?? [])] };
  });
}
