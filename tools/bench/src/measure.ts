/**
 * Measures contenders side by side: in every round each runs for the same time, in an order that rotates between rounds, so that a
 * noisy neighbour disturbs all of them equally. The result is the median of the rounds.
 */
import { type Measurement, summarize } from './statistics.ts';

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
