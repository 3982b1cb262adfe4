/** Converts between the state of the page and the place that its address holds. */
import { batch, signal } from '@preact/signals';
import type { Place, SavedRun, Source, View } from './address.ts';
import { breakpoints } from './breakpoints.ts';
import { whyNotForkable } from './forking.ts';
import { fillForm, titleOfSpec } from './form.ts';
import { chosenIncident, report, shownIncident } from './report.ts';
import { OpenRun } from './run/open-run.ts';
import { openWhole, simulatorLoaded } from './simulator.ts';
import {
  beside,
  growth,
  index,
  isPlaying,
  isStepping,
  reveal,
  run,
  runs,
  seek,
  seekTime,
  selectedMachine,
  selectedNode,
  show,
  textMs,
  timeMs,
} from './state.ts';

/** The traces that were opened last, and their runs in an order that does not depend on that of the files. */
export const opened = signal<{ readonly source: Source; readonly runs: readonly OpenRun[] } | null>(null);

const liveSource: Source = { kind: 'live', names: [], id: '' };
/** Up to this time, a simulation is searched for a step by its number alone. */
const foundMsMax = 30_000;
/** How far the passing run of a comparison is simulated past the violation. */
const comparedMs = 300;

/**
 * @param isPortable whether the trace of a simulation that came from a file is replaced with its spec, which needs no file.
 * @returns null without a run.
 */
export function currentPlace(isPortable = false): Place | null {
  const all = runs.value;
  const { value: shown } = run;
  if (shown === null || !all.includes(shown)) return null;
  let source: Source | null = null;
  const saved = all.map((one): SavedRun => {
    const { spec, title, forked, chapters } = one;
    const isRerun = isPortable && opened.value?.source.kind === 'files' && whyNotForkable(one) === null;
    if (spec === null || (one.live === null && !isRerun)) {
      const position = opened.value?.runs.indexOf(one) ?? -1;
      source = position === -1 ? liveSource : (opened.value?.source ?? null);
      return { of: Math.max(0, position) };
    }
    return {
      of: spec,
      title: title === titleOfSpec(spec) ? undefined : title,
      forked: forked === null ? undefined : [all.indexOf(forked.from), forked.after],
      chapters: chapters.length === 0 ? undefined : chapters,
    };
  });
  const { value: pair } = beside;
  return {
    source,
    runs: saved,
    shown: all.indexOf(shown),
    beside: pair === null ? null : [all.indexOf(pair.broken), all.indexOf(pair.passing)],
    // The steps of live nodes are gone after a reload.
    view: shown.connections.value === null ? viewOf(shown) : {},
    breakpoints: breakpoints.value,
  };
}

function viewOf({ log, live }: OpenRun): View {
  const at = log.steps[index.value]?.seq ?? 0;
  const ms = textMs.value;
  const isTimeKnown = ms === log.timeAt(index.value) && (live === null || ms < foundMsMax);
  const incident = isStepping.value ? undefined : shownIncident.value;
  return {
    at,
    skip: Math.max(0, index.value - log.indexOf(at)) || undefined,
    ms: isTimeKnown ? undefined : Number(ms.toFixed(3)),
    incident: incident && report.value?.incidents.indexOf(incident),
    group: log.groups.chosen.value ?? undefined,
    node: selectedNode.value ?? undefined,
    machine: selectedMachine.value ?? undefined,
  };
}

/**
 * Opens the runs of a place, and goes to its step.
 * @param traces the runs of its source. A run that is not among them is left out.
 * @param isReplaced whether the user has opened another address or file meanwhile.
 * @returns notices about what was not found.
 * @throws ClusterError `LAB_SPEC_INVALID`
 */
export async function goTo(
  place: Place,
  traces: readonly OpenRun[],
  isReplaced: () => boolean,
): Promise<readonly string[]> {
  const before = run.value;
  const isCancelled = (): boolean => isReplaced() || run.value !== before;
  const all: (OpenRun | undefined)[] = [];
  for (const { of, title, forked, chapters = [] } of place.runs) {
    if (typeof of === 'number') {
      all.push(traces[of]);
      continue;
    }
    await simulatorLoaded();
    const from = forked && all[forked[0]];
    const next = new OpenRun(
      title ?? titleOfSpec(of),
      await openWhole(of),
      forked && from ? { from, after: forked[1] } : null,
    );
    next.chapters = chapters;
    all.push(next);
  }
  const shown = all[place.shown] ?? all.findLast((one) => one !== undefined);
  if (shown === undefined) return [];
  const view = shown === all[place.shown] ? place.view : {};
  const [broken, passing] = (place.beside ?? []).map((position) => all[position]);
  // In slices, because the address may name a time that takes long to reach.
  const simulate = async (one: OpenRun | undefined, untilMs: number): Promise<void> => {
    while (one?.advance(untilMs, 50) === false && !isCancelled())
      await new Promise((resolve) => setTimeout(resolve));
  };
  // The time is rounded, and may be just before the step.
  if (view.ms !== undefined) await simulate(shown, view.ms + 1);
  shown.advanceToSeq(view.at ?? 0);
  broken?.advanceToBreak();
  await simulate(passing, (broken?.log.broke?.t ?? 0) + comparedMs);
  if (isCancelled()) return [];
  const { log, spec } = shown;
  const found = log.indexOf(view.at ?? 0);
  batch(() => {
    if (spec !== null) fillForm(spec);
    isPlaying.value = false;
    runs.value = all.filter((one) => one !== undefined);
    beside.value = broken && passing ? { broken, passing } : null;
    timeMs.value = 0;
    if (view.group !== undefined && log.groups.all.includes(view.group)) log.groups.chosen.value = view.group;
    show(shown);
    if (view.at !== undefined) (view.group === undefined ? reveal : seek)(found + (view.skip ?? 0));
    if (view.ms !== undefined) {
      const ms = Math.min(view.ms, shown.isOver ? log.endMs : Infinity);
      if (view.at === undefined) seekTime(ms);
      else timeMs.value = textMs.value = ms;
    }
    selectedNode.value = log.nodes.find((node) => node === view.node) ?? null;
    selectedMachine.value = view.machine ?? null;
    if (view.incident !== undefined) {
      chosenIncident.value = report.value?.incidents[view.incident] ?? null;
      isStepping.value = false;
    }
    growth.value++;
  });
  const isFound = !view.at || log.steps[found]?.seq === view.at;
  return isFound ? [] : [`This run has no step ${view.at}. The nearest earlier step is shown.`];
}
