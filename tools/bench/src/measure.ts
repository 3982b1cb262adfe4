/**
 * Measures contenders side by side: in every round each runs for the same time, in an order that rotates between rounds, so that a
 * noisy neighbour disturbs all of them equally. The result is the median of the rounds.
 */
import { type Measurement, summarize } from './statistics.ts';

/** Receives progress messages. */
export type Say = (line: string) => void;

export interface Contender {
  /** Handles that many events; state carries over from call to call. */
  run(events: number): void;
}

export interface MeasureOptions {
  readonly rounds: number;
  readonly roundMs: number;
}

const batch = 256;

/** Rotates the order from round to round. */
export const inTurn = <T>(contenders: readonly T[], round: number): T[] =>
  contenders.map((_, i) => contenders[(i + round) % contenders.length] as T);

/**
 * Runs every contender once per round, in rotating order.
 * @param afterRound gets the number of the round, from 1, and its result for each contender.
 * @returns the results of all rounds, by contender.
 */
export async function inRounds<Sample>(
  names: readonly string[],
  rounds: number,
  run: (name: string) => Promise<Sample>,
  afterRound?: (round: number, results: readonly (readonly [string, Sample])[]) => void,
): Promise<Record<string, Sample[]>> {
  const samples = Object.fromEntries(names.map((name) => [name, [] as Sample[]]));
  for (let round = 0; round < rounds; round++) {
    for (const name of inTurn(names, round)) samples[name]?.push(await run(name));
    afterRound?.(
      round + 1,
      names.map((name) => [name, samples[name]?.at(-1) as Sample]),
    );
  }
  return samples;
}

/**
 * Warms a load up in slices of a second, until the last three were at most 3% faster than the three before, or for `limitMs`.
 * @param run runs the load for this long, and resolves to its rate.
 */
export async function untilSteady(run: (runMs: number) => Promise<number>, limitMs: number): Promise<void> {
  const [sliceMs, window, gainMax] = [1000, 3, 1.03];
  const rates: number[] = [];
  const sum = (from: number, to?: number): number => rates.slice(from, to).reduce((all, one) => all + one, 0);
  while (rates.length * sliceMs < limitMs) {
    rates.push(await run(sliceMs));
    if (rates.length >= 2 * window && sum(-window) <= gainMax * sum(-2 * window, -window)) return;
  }
}

export interface Throughput {
  readonly done: number;
  readonly perSecond: number;
}

/** For {@link inRounds}: reports the throughput of each contender. */
export const sayRates =
  (say: Say, label: string) =>
  (round: number, results: Iterable<readonly [string, Pick<Throughput, 'perSecond'>]>): void => {
    const rates = Array.from(results, ([name, { perSecond }]) => `${name} ${perSecond.toFixed(0)}/s`);
    say(`${label}, round ${round}: ${rates.join(', ')}`);
  };

/**
 * Closed-loop clients: each starts its next operation when the previous one has ended. A timer ends the run, because reading the clock
 * for each operation would slow the fastest contender most. So `operate` must wait for I/O.
 */
export async function closedLoop(
  clients: number,
  runMs: number,
  operate: (client: number) => Promise<unknown>,
): Promise<Throughput> {
  const startMs = performance.now();
  const run = { done: 0, isOver: false };
  setTimeout(() => (run.isOver = true), runMs);
  const client = async (_: unknown, at: number): Promise<void> => {
    do {
      await operate(at);
      run.done++;
    } while (!run.isOver);
  };
  await Promise.all(Array.from({ length: clients }, client));
  return { done: run.done, perSecond: (run.done * 1000) / (performance.now() - startMs) };
}

/** Microseconds of CPU time per event, by contender. One warm-up round is discarded. */
export function measure(
  contenders: ReadonlyMap<string, Contender>,
  { rounds, roundMs }: MeasureOptions,
): Map<string, Measurement> {
  const names = [...contenders.keys()];
  const samples = new Map(names.map((name) => [name, [] as number[]]));
  for (let round = -1; round < rounds; round++) {
    for (const name of inTurn(names, Math.max(0, round))) {
      const took = usPerEvent(contenders.get(name) as Contender, roundMs);
      if (round >= 0) samples.get(name)?.push(took);
    }
  }
  return new Map([...samples].map(([name, values]) => [name, summarize(values)]));
}

/** CPU time of this process: other load on the machine does not count. */
function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function usPerEvent(contender: Contender, forMs: number): number {
  const startMs = processorMs();
  let events = 0;
  let elapsedMs = 0;
  do {
    contender.run(batch);
    events += batch;
    elapsedMs = processorMs() - startMs;
  } while (elapsedMs < forMs);
  return (elapsedMs * 1000) / events;
}

/**
 * One round of several contenders, interleaved in short time slices, so that a machine whose speed varies from second to second
 * treats them equally.
 * @returns the mean of each figure over the slices, by contender.
 */
export async function inShortTurns<Name, Figures extends Record<keyof Figures, number>>(
  names: readonly Name[],
  turns: number,
  run: (name: Name) => Promise<Figures>,
): Promise<ReadonlyMap<Name, Figures>> {
  const means = new Map<Name, Record<string, number>>(names.map((name) => [name, {}]));
  for (let turn = 0; turn < turns; turn++) {
    for (const name of inTurn(names, turn)) {
      const mean = means.get(name) as Record<string, number>;
      for (const [figure, value] of Object.entries<number>(await run(name)))
        mean[figure] = (mean[figure] ?? 0) + value / turns;
    }
  }
  return means as Map<Name, Figures>;
}
