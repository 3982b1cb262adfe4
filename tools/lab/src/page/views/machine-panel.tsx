/** The statechart of one machine of the shown node, its context, and what the step has changed in it. */
import { computed, signal } from '@preact/signals';
import type { Chart, ChartState, ChartTransition } from '@cluster/diagrams/chart';
import type { JSX } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { dependOn } from '../depend-on.ts';
import { lastEntered } from '../run/changed-state.ts';
import { type MachineNow, machineKey } from '../run/moments.ts';
import { activePaths, breakpointOn, nameInTrace, whyNot } from '../run/why-not.ts';
import { brief, milliseconds, noDataSince, spaced, timerName } from '../run/labels.ts';
import { toggleBreakpoint } from '../breakpoints.ts';
import { chartOf } from '../charts.ts';
import { report } from '../report.ts';
import { guardsOf, namesOf } from '../run/source-names.ts';
import {
  askWhoWrote,
  growth,
  index,
  moment,
  run,
  seek,
  selectedMachine,
  selectedNode,
  shownNode,
  step,
  textMs,
} from '../state.ts';
import { codeOf, SourceLink, SourceLinks } from './source.tsx';
import { Statechart } from './statechart.tsx';

/** The most informative machines, which are listed first. */
const first = [
  'raft.role',
  'swim.agent',
  'transactions.coordinator',
  'transactions.participant',
  'transport.connection',
];
const rankOf = (machine: string): number => (first.indexOf(machine) + first.length + 1) % (first.length + 1);

const machines = computed<readonly MachineNow[]>(() =>
  [...(moment.value.nodes.get(shownNode.value)?.machines.values() ?? [])].toSorted(
    (a, b) =>
      rankOf(a.machine) - rankOf(b.machine) ||
      (a.machine < b.machine ? -1 : a.machine > b.machine ? 1 : a.instance < b.instance ? -1 : 1),
  ),
);

const keyOf = ({ core, machine, instance }: Pick<MachineNow, 'core' | 'machine' | 'instance'>): string =>
  machineKey(core, machine, instance);

/** The machine that is shown: the selected one, else the one that the step has changed, else the first. */
const shown = computed<MachineNow | undefined>(() => {
  const all = machines.value;
  const chosen = all.find((machine) => keyOf(machine) === selectedMachine.value);
  if (chosen !== undefined) return chosen;
  const { core = '', node = '', machines: touched = [] } = step.value ?? {};
  const changed = touched.find(({ from, to }) => from !== to) ?? touched[0];
  const found =
    changed !== undefined && node === shownNode.value
      ? all.find((one) => keyOf(one) === machineKey(core, changed.machine, changed.instance))
      : undefined;
  return found ?? all[0];
});

const shownKey = computed(() => (shown.value === undefined ? '' : keyOf(shown.value)));

/** What the step did to the machine shown. */
const steps = computed(() => {
  const { value: now } = shown;
  const { core, node, machines: touched = [] } = step.value ?? {};
  if (now === undefined || core !== now.core || node !== shownNode.value) return [];
  return touched.filter((one) => one.machine === now.machine && one.instance === now.instance);
});

export function MachinePanel(): JSX.Element {
  dependOn(growth);
  const now = shown.value;
  const nodes = run.value?.log.nodes;
  const names = useMemo(() => (nodes ?? []).map((name) => <option key={name}>{name}</option>), [nodes]);
  return (
    <section class="panel machine">
      <header>
        <h2>Machine</h2>
        <select
          aria-label="Node"
          value={shownNode.value}
          onChange={(event) => (selectedNode.value = event.currentTarget.value)}
        >
          {names}
        </select>
        <MachineChoice />
        {selectedMachine.value === null ? null : (
          <button
            title="Follow the machine that each step changes"
            onClick={() => (selectedMachine.value = null)}
          >
            follow
          </button>
        )}
        <button
          aria-pressed={isWhole.value}
          title="Show the whole statechart, or draw it at full size and scroll"
          onClick={() => (chosenFit.value = !isWhole.value)}
        >
          Fit
        </button>
        <button
          aria-pressed={listsSources.value}
          title="List the guards and actions, with links to their source"
          onClick={() => (listsSources.value = !listsSources.value)}
        >
          Source
        </button>
      </header>
      {now === undefined ? <NoMachine /> : <Drawing now={now} />}
    </section>
  );
}

/** Why the shown node has no machine, and the way to its last one. */
function NoMachine(): JSX.Element {
  const node = shownNode.value;
  const log = run.value?.log;
  const last =
    log?.steps.findLastIndex(
      (one, at) =>
        at <= index.value && one.node === node && one.machines.length > 0 && !log.groups.hides(one.core),
    ) ?? -1;
  if (last === -1) return <p class="empty">No machine has taken a step on {node} yet.</p>;
  const isDown = moment.value.nodes.get(node)?.isUp === false;
  return (
    <p class="empty">
      {isDown
        ? `${node} is down, so no machine is running on it.`
        : `No machine is running on ${node} at this step.`}{' '}
      <button onClick={() => seek(last)}>Go to its last step</button>
    </p>
  );
}

const choices = computed(() => machines.value.map(keyOf).join('\n\n'));

/** The list of machines. It is rendered again only when the machines change, because a member of a large cluster has hundreds. */
function MachineChoice(): JSX.Element {
  dependOn(choices);
  return (
    <select
      aria-label="Machine"
      class="wide"
      value={shownKey.value}
      onChange={(event) => (selectedMachine.value = event.currentTarget.value)}
    >
      {machines.peek().map((machine) => (
        <option key={keyOf(machine)} value={keyOf(machine)}>
          {labelOf(machine)}
        </option>
      ))}
    </select>
  );
}

const chosenFit = signal<boolean | null>(null);
/** A real trace leaves less room for the chart, so it opens at a legible size. */
const isWhole = computed(() => chosenFit.value ?? report.value === null);
const listsSources = signal(false);

const labelOf = ({ machine, instance }: MachineNow): string => {
  const name = machine.split('.').at(-1) ?? machine;
  return instance === name || instance === machine ? machine : `${machine} · ${instance}`;
};

/** The transition for which the user has asked why it was not taken. Nodes of different releases have different charts. */
const asked = signal<{
  readonly chart: Chart;
  readonly transition: ChartTransition;
  readonly source: string;
} | null>(null);

/** The state that the user has clicked. */
const described = signal<{ readonly chart: Chart; readonly state: ChartState } | null>(null);

function StateDescription({ chart }: { chart: Chart | null }): JSX.Element | null {
  if (described.value?.chart !== chart) return null;
  const { title, description } = described.value.state;
  return (
    <section class="why" aria-label="State" aria-live="polite">
      <button aria-label="Close" onClick={() => (described.value = null)}>
        ×
      </button>
      <b>{title}</b> {description}
    </section>
  );
}

/** @param sourcesOf the machine whose sources the page has; empty if they are not those of this run. */
function WhyNot(props: { now: MachineNow; chart: Chart | null; sourcesOf: string }): JSX.Element | null {
  const { now, chart, sourcesOf } = props;
  const { value: question } = asked;
  const { value: open } = run;
  if (question?.chart !== chart || open === null) return null;
  const { transition, source } = question;
  const answer = whyNot(open, index.value, shownNode.value, now, transition, source);
  const guards = guardsOf(transition).map((name) => ({ name, code: codeOf(sourcesOf, name) }));
  const isSeen = (name: string): boolean =>
    guards.every(({ code }) => code === '') || guards.some(({ code }) => code.split(/\W+/).includes(name));
  const saw = Object.entries(answer.saw).filter(([name]) => name !== 'type' && isSeen(name));
  return (
    <section class="why" aria-label="Why not">
      <button aria-label="Close" onClick={() => (asked.value = null)}>
        ×
      </button>
      <b>{transition.label}</b> {answer.says}{' '}
      {answer.index === -1 ? null : (
        <button onClick={() => seek(answer.index)}>at {milliseconds(open.log.timeAt(answer.index))}</button>
      )}
      {guards.map(({ name, code }) => (
        <p key={name}>
          guard <SourceLink machine={sourcesOf} name={name} /> <code>{code.replace(/^\w+: |,$/g, '')}</code>
        </p>
      ))}
      <SourceLinks title="actions" machine={sourcesOf} names={transition.actions} />
      {saw.length === 0 ? null : (
        <p>Evaluated with {saw.map(([name, value]) => `${spaced(name)} ${brief(value, 60)}`).join(', ')}.</p>
      )}
    </section>
  );
}

function Drawing({ now }: { now: MachineNow }): JSX.Element {
  const recorded = run.value?.log.definitionAt(shownNode.value, now.machine, index.value);
  const charted = chartOf(now, recorded);
  const { chart } = charted;
  const sourcesOf = charted.chart !== null && charted.isBuiltIn ? now.machine : '';
  const active = activePaths(now.state, charted.chart === null ? undefined : charted.definition);
  const named = (path: string): string =>
    charted.chart === null ? path : nameInTrace(path, charted.definition);
  const silentSince = moment.value.nodes.get(shownNode.value)?.silentSince.get(now.core);
  const place = useRef<HTMLDivElement>(null);
  const taken = steps.value.flatMap((one) => one.taken).join('\n');
  // In a chart that is larger than its panel, scrolls to what the step has changed, or else to what has changed last.
  useEffect(() => {
    const box = place.current;
    const log = run.value?.log;
    if (!box || log === undefined || charted.chart === null) return;
    if (box.scrollWidth <= box.clientWidth && box.scrollHeight <= box.clientHeight) return;
    const entered = lastEntered(log, index.value, shownNode.value, now, charted.definition);
    const states = [...box.querySelectorAll<SVGElement>('.state.active')];
    const target =
      (entered?.index === index.value ? null : box.querySelector('.words.taken')) ??
      states.find(({ dataset }) => dataset['path'] === entered?.path) ??
      states.at(-1);
    const state = target?.getBoundingClientRect();
    if (state === undefined) return;
    const view = box.getBoundingClientRect();
    const left = state.left + state.width / 2 - view.left - view.width / 2;
    const top = state.top + state.height / 2 - view.top - view.height / 2;
    box.scrollBy({ left, top });
  }, [now.state, taken, chart, now.instance, shownNode.value, isWhole.value]);
  const ask = (key: string, says: string): void =>
    askWhoWrote({ node: shownNode.value, core: now.core, machine: now, key }, says);
  const askValue = (key: string, value: unknown): void => ask(key, `${spaced(key)} ${brief(value, 40)}`);
  // While a run plays, the chart is the same most of the time.
  const drawing = useMemo(
    () =>
      chart === null ? null : (
        <Statechart
          chart={chart}
          active={active}
          taken={new Set(taken.split('\n'))}
          isWhole={isWhole.value}
          onAsk={(transition, source) => {
            described.value = null;
            asked.value = { chart, transition, source };
          }}
          onBreakState={(state) => toggleBreakpoint({ machine: chart.id, state: named(state) })}
          onBreak={(transition, source, target) =>
            toggleBreakpoint(breakpointOn(chart.id, transition, named(source), named(target)))
          }
          onAskState={(state, isActive) => {
            asked.value = null;
            described.value = { chart, state };
            if (isActive) ask(`#${state.path}`, `is ${state.path}`);
          }}
        />
      ),
    [chart, now.core, now.instance, now.state, taken, isWhole.value, shownNode.value],
  );
  const changed = new Set(steps.value.flatMap((one) => Object.keys(one.context)));
  const context = Object.entries(now.context).filter(([key]) => key !== 'prng');
  const timers = [...(moment.value.nodes.get(shownNode.value)?.timers.values() ?? [])].filter(
    ({ core, timer }) =>
      silentSince === undefined && core === now.core && timer.startsWith(`${now.instance}/`),
  );
  return (
    <>
      {silentSince === undefined ? null : <p class="caveat">Last known state: {noDataSince(silentSince)}.</p>}
      {recorded !== undefined || chart === null ? null : (
        <p class="caveat">
          This older trace has no machine definitions: the chart is that of the lab's version, and its names
          may differ.
        </p>
      )}
      <div class={`drawing${silentSince === undefined ? '' : ' silent'}`} ref={place}>
        {charted.chart !== null ? (
          drawing
        ) : (
          <p class="empty">
            {now.machine} is in state <b>{now.state}</b>. {charted.why}
          </p>
        )}
      </div>
      {chart === null || !listsSources.value ? null : (
        <section class="why" aria-label="Guards and actions">
          <SourceLinks title="guards" machine={sourcesOf} names={namesOf(chart).guards} />
          <SourceLinks title="actions" machine={sourcesOf} names={namesOf(chart).actions} />
        </section>
      )}
      <StateDescription chart={chart} />
      <WhyNot now={now} chart={chart} sourcesOf={sourcesOf} />
      <dl class="context">
        {timers.map(({ timer, dueAt }) => (
          <div key={timer} class="timer">
            <dt>{timerName(timer)}</dt>
            <dd>{dueAt >= textMs.value ? `in ${milliseconds(dueAt - textMs.value)}` : 'due'}</dd>
          </div>
        ))}
        {context.map(([key, value]) => (
          <div
            key={key}
            class={changed.has(key) ? 'changed' : ''}
            tabIndex={0}
            onClick={() => askValue(key, value)}
            onKeyDown={(event) => {
              if (event.key === 'Enter') askValue(key, value);
            }}
          >
            <dt>{spaced(key)}</dt>
            <dd title={`${brief(value, 400)}\nClick to find the step that wrote this`}>{brief(value, 40)}</dd>
          </div>
        ))}
      </dl>
    </>
  );
}
