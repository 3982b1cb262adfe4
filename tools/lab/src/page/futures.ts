/**
 * Runs many futures of a run: it continues from selected steps, each time with different randomness. The fraction of failing futures
 * shows when the failure became inevitable.
 */
import { signal } from '@preact/signals';
import type { LabSpec } from '@cluster/worlds/lab';
import { type Attempt, attempt } from './attempts.ts';
import type { OpenRun } from './run/open-run.ts';
import { grouped, milliseconds } from './run/labels.ts';
import { withChoice } from './run/variations.ts';
import { openRun } from './simulator.ts';
import { notice, refuse, run } from './state.ts';

/** A step of a run, and what became of its futures. */
export interface Crossroads {
  readonly atMs: number;
  readonly tried: number;
  readonly broken: number;
}

/** The results so far, from the first crossroads to the last; null: not requested. */
export const futures = signal<{ readonly of: OpenRun; readonly crossroads: readonly Crossroads[] } | null>(
  null,
);
/** How many futures have been run; null while no search is running. */
export const looked = signal<number | null>(null);

const futuresMax = 1000;
const crossroadsMax = 25;
/** How long a future continues past the end of the known run. */
const aheadMs = 1000;
/** Some futures may be saved by great luck. */
const inevitableShare = 0.95;

let isStopped = false;

/** Ends the search, and shows what it has found so far. */
export function stopLooking(): void {
  isStopped = true;
}

export async function lookAhead(): Promise<void> {
  const { value } = run;
  const spec = value?.spec ?? null;
  if (looked.value !== null || value === null || spec === null) return;
  isStopped = false;
  looked.value = 0;
  const endMs = value.log.broke?.t ?? value.log.endMs;
  const invariant = value.log.broke?.invariant;
  try {
    const places = placesOf(value, spec, endMs);
    const crossroads = places.map(({ atMs }): Crossroads => ({ atMs, tried: 0, broken: 0 }));
    for await (const [{ of }, end] of attempt(futuresOf(spec, places, endMs + aheadMs))) {
      if (run.value !== value) return;
      if (end.error !== null) throw new Error(end.error);
      const before = crossroads[of] as Crossroads;
      const breaks = end.broke !== null && (invariant === undefined || end.broke.invariant === invariant);
      crossroads[of] = { ...before, tried: before.tried + 1, broken: before.broken + (breaks ? 1 : 0) };
      futures.value = { of: value, crossroads: [...crossroads] };
      looked.value++;
      if (isStopped) break;
    }
    notice.value = { text: verdictOn(crossroads), isBad: false };
  } catch (error) {
    refuse(error);
  } finally {
    looked.value = null;
  }
}

interface Place {
  readonly atMs: number;
  readonly after: number;
  /** Absent for a run that cannot be continued event by event. */
  readonly event?: number;
}

/** Replays the run once, to find the events at which it can be forked. */
function placesOf(known: OpenRun, spec: LabSpec, endMs: number): readonly Place[] {
  const { log } = known;
  const again = openRun(spec);
  known.assertRepeated(again.records);
  if (again.ended !== undefined)
    return Array.from({ length: crossroadsMax }, (_, at) => {
      const atMs = (endMs * at) / crossroadsMax;
      return { atMs, after: log.steps[log.indexAt(atMs)]?.seq ?? 0 };
    });
  const places: Place[] = [];
  for (let at = 0; at < crossroadsMax; at++) {
    again.advance({ untilMs: (endMs * at) / crossroadsMax });
    const after = again.records.findLast(({ kind }) => kind === 'step')?.seq ?? 0;
    places.push({ atMs: again.nowMs, after, event: again.steps });
  }
  known.assertRepeated(again.records);
  return places;
}

/** One future per fork point, then a second one, and so on, so that the chart covers all points from the start. */
function* futuresOf(
  spec: LabSpec,
  places: readonly Place[],
  untilMs: number,
): Generator<Attempt & { readonly of: number }> {
  for (let count = 0; count < futuresMax; count++) {
    const of = count % places.length;
    const { after, event } = places[of] as Place;
    const place = event === undefined ? { after } : { after, event };
    yield { spec: withChoice(spec, { type: 'chance', seed: count, ...place }), untilMs, of };
  }
}

function verdictOn(all: readonly Crossroads[]): string {
  const crossroads = all.filter(({ tried }) => tried > 0);
  const isLost = ({ tried, broken }: Crossroads): boolean => broken >= inevitableShare * tried;
  const lastOpen = crossroads.findLastIndex((one) => !isLost(one));
  const [open, lost] = [crossroads[lastOpen], crossroads[lastOpen + 1]];
  const count = grouped(crossroads.reduce((sum, { tried }) => sum + tried, 0));
  if (open === undefined) return `${count} futures: the invariant is violated with every seed.`;
  const share = Math.round((100 * open.broken) / open.tried);
  if (lost === undefined)
    return `${count} futures: nothing is decided yet. From the last step, ${share} % fail.`;
  return `${count} futures: it became inevitable between ${milliseconds(open.atMs)}, when ${share} % failed, and ${milliseconds(lost.atMs)}.`;
}
