/** The state of the page as signals, which the views read, and the functions that change it. */
import { batch, computed, signal } from '@preact/signals';
import type { Fault } from '@cluster/sim';
import type { HandChoice, LabSpec } from '@cluster/worlds/lab';
import { dependOn } from './depend-on.ts';
import { openRun, openWhole, ownRuns, simulatorLoaded } from './simulator.ts';
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { causesOf, type Place } from './run/causes/causes.ts';
import { groupOf } from './run/groups.ts';
import { inSelectedGroup, type Moment } from './run/moments.ts';
import { whyNotForkable } from './forking.ts';
import { fillForm, titleOfSpec } from './form.ts';
import { OpenRun } from './run/open-run.ts';
import type { ValuePlace } from './run/written.ts';
import { direct, type Scenario } from './scenarios.ts';

export const runs = signal<readonly OpenRun[]>([]);
export const run = signal<OpenRun | null>(null);
/** Increases when the current run has got more steps. */
export const growth = signal(0);
/** The step that every panel shows; -1: before the first. */
export const index = signal(-1);
/** The time at which messages in flight are drawn. While a run plays, it advances in every frame. */
export const timeMs = signal(0);
/** The time that texts show. It advances together with `index`. */
export const textMs = signal(0);
export const isPlaying = signal(false);
/** How many simulated milliseconds pass in a real one. */
export const speed = signal(0.1);
export const speeds = [0.002, 0.005, 0.01, 0.03, 0.1, 0.3, 1, 3] as const;
/** No scenario plays longer than this. */
const playedMsMax = 30_000;
export const selectedNode = signal<string | null>(null);
export const selectedMessage = signal<number | null>(null);
/** The key of the selected machine (`machineKey`); null: the machine that the step has changed is shown. */
export const selectedMachine = signal<string | null>(null);
/** The value whose writer the user wants to see, as of the step `until`. */
export const askedValue = signal<(ValuePlace & { readonly says: string; readonly until: number }) | null>(
  null,
);
/** A failing run and the nearest passing one, which are shown side by side. */
export const beside = signal<{ readonly broken: OpenRun; readonly passing: OpenRun } | null>(null);
export const search = signal('');
/** Only the causes and consequences of the current step are shown. */
export const isFocused = signal(false);
/** Only the steps that concern the subject of the violated invariant are listed. */
export const isOnSubject = signal(false);
export const notice = signal<{ readonly text: string; readonly isBad: boolean } | null>(null);
export const isHelpOpen = signal(false);
/** False: a real trace shows an incident instead of the machines. Going to a step sets it. */
export const isStepping = signal(true);

const beforeAll: Moment = { nodes: new Map(), sides: [], cuts: new Set() };

/** Why the open run cannot be forked; null if it can. */
export const forkObstacle = computed(() =>
  run.value === null ? 'No run is open.' : whyNotForkable(run.value),
);

/** The state after the current step, in the selected Raft group. */
export const moment = computed<Moment>(() =>
  run.value === null
    ? beforeAll
    : inSelectedGroup(run.value.moments.after(index.value), run.value.log.groups),
);
export const step = computed(() => run.value?.log.steps[index.value]);
const nothing: ReadonlySet<number> = new Set();
export const related = computed(() => {
  dependOn(growth);
  return run.value === null
    ? { past: nothing, future: nothing }
    : causesOf(run.value.log).related(index.value);
});

/** The node whose statechart and values are shown: the selected one, else the node of the current step. */
export const shownNode = computed(() => {
  const { nodes = [] } = run.value?.log ?? {};
  const stepNode = step.value?.node ?? '';
  return selectedNode.value ?? (stepNode === '' ? (nodes[0] ?? '') : stepNode);
});

const horizonMs = 4000;
const aheadMs = 500;
const growthEveryMs = 150;

export function open(next: OpenRun): void {
  batch(() => {
    runs.value = [...runs.value, next];
    show(next);
  });
}

export function show(next: OpenRun): void {
  const at = timeMs.peek();
  const seq = step.peek()?.seq ?? 0;
  batch(() => {
    if (next.forked !== null) next.log.groups.chosen.value ??= next.forked.from.log.groups.chosen.value;
    run.value = next;
    selectedMessage.value = null;
    askedValue.value = null;
    isOnSubject.value = false;
    if (next.live !== null && next.log.endMs < at) next.advance(at);
    growth.value++;
    // Several steps may have the same time. If the new run has the current step as well, that one is shown.
    const same = next.log.indexOf(seq);
    if (next.log.timeAt(same) === at) seek(same);
    else seekTime(Math.min(at, next.log.endMs));
  });
}

export function close(old: OpenRun): void {
  const others = runs.value.filter((other) => other !== old);
  if (beside.value?.broken === old || beside.value?.passing === old) beside.value = null;
  runs.value = others;
  if (run.value === old) {
    const next = others.at(-1) ?? null;
    if (next === null) run.value = null;
    else show(next);
  }
}

/** Shows an error caused by user input. */
export function refuse(error: unknown): void {
  const text = ClusterError.is(error) ? `${error.message} ${error.advice}` : describeError(error);
  notice.value = { text, isBad: true };
}

/** Begins a simulated run, and closes all open ones. */
export async function begin(spec: LabSpec): Promise<void> {
  try {
    await simulatorLoaded();
    beginWith(new OpenRun(titleOfSpec(spec), await openWhole(spec)));
  } catch (error) {
    refuse(error);
  }
}

/** Prepares the run of a scenario, and plays it from the beginning. */
export async function startScenario(scenario: Scenario, plays = true): Promise<void> {
  await simulatorLoaded();
  const directed = direct(scenario);
  beginWith(directed);
  speed.value = speeds.find((one) => one >= directed.playsUntilMs / playedMsMax) ?? 1;
  isPlaying.value = plays;
}

function beginWith(first: OpenRun): void {
  batch(() => {
    if (first.spec !== null) fillForm(first.spec);
    runs.value = [];
    beside.value = null;
    timeMs.value = 0;
    index.value = -1;
    selectedNode.value = null;
    selectedMachine.value = null;
    isPlaying.value = false;
    notice.value = null;
    search.value = '';
    open(first);
  });
  grow();
}

let isGrowing = false;
let isGrowthAnnounced = true;

/** Updates `growth` only a few times a second, and not in each frame. While a run plays, the texts are updated with it. */
function announceGrowth(): void {
  if (!isGrowthAnnounced) return;
  isGrowthAnnounced = false;
  if (!isPlaying.peek()) setTimeout(tellGrowth, growthEveryMs);
}

function tellGrowth(): void {
  if (isGrowthAnnounced) return;
  isGrowthAnnounced = true;
  growth.value++;
}

/** Lets the simulator run ahead of the shown time, for a short time in each frame. */
export function grow(): void {
  if (isGrowing) return;
  const simulate = (): void => {
    const { value } = run;
    const before = [value?.log.length, value?.log.broke?.seq];
    const isDone =
      value === null ||
      value.advance(Math.max(horizonMs, timeMs.peek() + aheadMs), isPlaying.peek() ? 4 : 10);
    if (value?.log.length !== before[0] || value?.log.broke?.seq !== before[1]) announceGrowth();
    isGrowing = !isDone;
    if (!isDone) requestAnimationFrame(simulate);
  };
  isGrowing = true;
  simulate();
}

/** Asks who wrote a value that is shown now. */
export function askWhoWrote(place: ValuePlace, says: string): void {
  askedValue.value = { ...place, says, until: index.value };
}

/** Goes to a step. @param to its index; an index beyond either end means the step there. */
export function seek(to: number): void {
  const { value } = run;
  if (value === null) return;
  batch(() => {
    isStepping.value = true;
    index.value = Math.max(-1, Math.min(to, value.log.length - 1));
    timeMs.value = value.log.timeAt(index.value);
    textMs.value = timeMs.value;
    selectedMessage.value = null;
  });
  grow();
}

/** Makes all panels and breakpoints follow a Raft group. @param group its Raft core. */
export function selectGroup(group: string): void {
  const groups = run.value?.log.groups;
  if (groups === undefined) return;
  batch(() => {
    groups.chosen.value = group;
    askedValue.value = null;
    if (groups.hides(selectedMachine.value?.split('\n')[0] ?? '')) selectedMachine.value = null;
  });
}

/** Goes to a step, and selects its Raft group if another one is shown. */
export function reveal(to: number): void {
  const log = run.value?.log;
  const core = log?.steps[to]?.core ?? '';
  batch(() => {
    if (log?.groups.hides(core) === true) selectGroup(groupOf(core) ?? core);
    seek(to);
  });
}

/** Goes to a step, or selects a message at the moment when it left. */
export function revealPlace(place: Place): void {
  const log = run.value?.log;
  if (log === undefined) return;
  batch(() => {
    reveal(causesOf(log).stepOf(place));
    if (typeof place !== 'number') selectedMessage.value = place.id;
  });
}

/** Goes to the cause or the first effect of the selected message, or else of the current step. */
export function follow(direction: 'cause' | 'effect'): void {
  const log = run.value?.log;
  if (log === undefined) return;
  const from = log.message(selectedMessage.value ?? 0) ?? index.value;
  const [next = -1] = direction === 'cause' ? [causesOf(log).causeOf(from)] : causesOf(log).effectsOf(from);
  if (next !== -1) revealPlace(next);
}

/** Goes to a time, and to the last step before it. */
export function seekTime(ms: number): void {
  const { value } = run;
  if (value === null) return;
  batch(() => {
    timeMs.value = ms;
    textMs.value = ms;
    index.value = value.log.indexAt(ms);
    tellGrowth();
  });
  grow();
}

/** Goes to the step that broke an invariant. */
export function seekBreak(): void {
  const { value } = run;
  const broke = value?.log.broke;
  if (broke === undefined) return;
  reveal(value?.log.indexOf(broke.seq) ?? 0);
  isOnSubject.value = broke.subject !== undefined;
  selectedNode.value = broke.subject === undefined ? (broke.nodes[0] ?? null) : null;
}

/**
 * Starts another run that equals the current one up to the current step, and then has these faults. The current run
 * stays unchanged.
 */
export function fork(title: string, ...choices: readonly (Fault | HandChoice)[]): void {
  const { value } = run;
  const spec = value?.spec ?? null;
  if (value === null || spec === null || forkObstacle.value !== null) {
    notice.value = { text: forkObstacle.value ?? '', isBad: true };
    return;
  }
  const after = step.value?.seq ?? 0;
  if (value.live?.ended !== undefined || ownRuns().get(spec.world)?.machine === null) {
    void forkWhole(title, spec, after, choices as readonly Fault[]);
    return;
  }
  try {
    const next = new OpenRun(title, openRun(spec), { from: value, after: index.value });
    next.advanceToSeq(after);
    value.assertRepeated(next.log.steps, after);
    next.choose(...choices);
    next.chapters = value.chapters.filter(({ atMs }) => atMs <= next.log.endMs);
    // Show the effect of the choice immediately.
    const last = next.log.length - 1;
    open(next);
    seek(last);
  } catch (error) {
    refuse(error);
  }
}

/** The same for a run that cannot be continued event by event: it is rerun, with the choices in its script. */
async function forkWhole(
  title: string,
  spec: LabSpec,
  after: number,
  choices: readonly Fault[],
): Promise<void> {
  const { value } = run;
  try {
    const earlier = (spec.script ?? []).filter((choice) => choice.after < after);
    const script = [...earlier, ...choices.map((choice) => ({ ...choice, after }))];
    const live = await openWhole({ ...spec, script });
    value?.assertRepeated(live.records, after);
    const next = new OpenRun(title, live, value === null ? null : { from: value, after: index.value });
    open(next);
    const { happenings, steps } = next.log;
    const later = happenings.filter((at) => (steps[at]?.seq ?? 0) > after);
    const [first = next.log.indexOf(after)] = later;
    // Show the effect of the choice immediately: the fault, and what it did to a node.
    seek(later.findLast((at) => next.log.timeAt(at) === next.log.timeAt(first)) ?? first);
  } catch (error) {
    refuse(error);
  }
}
