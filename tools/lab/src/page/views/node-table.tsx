/** A table of all nodes with the most important values of their cores. Changes of the current step are highlighted. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import type { NodeNow } from '../run/moments.ts';
import { brief, colourOf, noDataSince, spaced } from '../run/labels.ts';
import { mainGroup } from '../run/groups.ts';
import { duration } from '../run/times.ts';
import { askWhoWrote, growth, index, moment, run, selectedNode, shownNode, step } from '../state.ts';
import { withShortNames } from './short-names.ts';

const columnsMax = 5;
/** With a column for the end of the log there is room for fewer others. */
const columnsBesideLogMax = 4;
/** The most informative values, which come first where a core has them. */
const preferred = ['term', 'vote', 'commit', 'last', 'incarnation', 'leader', 'applied', 'waiting'];

/** Only rare transitions change these, so they stay up to date while routine steps are missing. */
const rarelyChanged = new Set(['term', 'vote', 'leader', 'incarnation']);

type Values = Readonly<Record<string, unknown>>;

/** The view of a node with the most informative values: the table has room for only one view. */
function mainView(node: NodeNow | undefined): { readonly core?: string; readonly view: Values } {
  let [best, most] = [{ core: '', view: {} as Values }, 0];
  for (const [core, view] of node?.views ?? []) {
    if (node?.silentSince.has(core) === true) continue;
    const figures = Object.keys(view).filter(isFigure);
    const known = figures.filter((key) => preferred.includes(key));
    const worth = core === mainGroup ? Infinity : 100 * known.length + figures.length;
    if (worth > most) [best, most] = [{ core, view }, worth];
  }
  return most === 0 ? { view: statesOf(node) } : best;
}

/** Other keys name a single member, peer or slot. */
const isFigure = (key: string): boolean => !/[: ]/.test(key);

/** For nodes without a view: the states of those machines of which a node has only one. */
function statesOf(node: NodeNow | undefined): Values {
  const states: Record<string, string> = {};
  for (const { machine, instance, state } of node?.machines.values() ?? [])
    if (machine.endsWith(instance)) states[instance] = state;
  return states;
}

/** The value of a view's entry as it is shown. */
const textOf = (value: unknown, lengthMax: number): string =>
  brief(withShortNames(brief(value, 400), run.value?.log.nodes ?? []), lengthMax);

const isPlain = (value: unknown): boolean =>
  value === null || ['number', 'string', 'boolean'].includes(typeof value);

function columnsOf(views: readonly Values[], hasLogs: boolean): readonly string[] {
  const keys = new Set(views.flatMap((view) => Object.keys(view).filter((key) => isPlain(view[key]))));
  keys.delete('role');
  keys.delete('group');
  const known = preferred.filter((key) => keys.has(key));
  const others = [...keys].filter((key) => !preferred.includes(key) && isFigure(key));
  return [...known, ...others].slice(0, hasLogs ? columnsBesideLogMax : columnsMax);
}

const rowHeight = 20;
const rowsAround = 4;
/** The part of the table that can be seen. With many nodes, only its rows are rendered. */
const visible = signal({ top: 0, height: 200 });

function look({ currentTarget: { scrollTop, clientHeight } }: { readonly currentTarget: HTMLElement }): void {
  visible.value = { top: scrollTop, height: clientHeight };
}

export function NodeTable(): JSX.Element | null {
  dependOn(growth);
  const log = run.value?.log;
  if (log === undefined) return null;
  const { nodes } = moment.value;
  const { top, height } = visible.value;
  const first = Math.max(0, Math.floor(top / rowHeight) - rowsAround);
  const shown = log.nodes.slice(first, Math.ceil((top + height) / rowHeight) + rowsAround);
  const left = log.nodes.length - first - shown.length;
  const mains = shown.map((name) => mainView(nodes.get(name)));
  const views = mains.map(({ view }) => view);
  const hasLogs = views.some((view) => Array.isArray(view['latest']));
  const columns = columnsOf(views, hasLogs);
  const changed = new Set(Object.keys(step.value?.view ?? {}));
  return (
    <div class="table" tabIndex={0} onScroll={look}>
      <table class="nodes">
        <thead>
          <tr>
            <th>node</th>
            {columns.map((key) => (
              <th key={key}>{spaced(key)}</th>
            ))}
            {hasLogs ? <th class="entries">log tail</th> : null}
          </tr>
        </thead>
        <tbody>
          {first === 0 ? null : <tr key="above" style={{ height: `${first * rowHeight}px` }} />}
          {shown.map((name, row) => {
            const { status, since, stallMs } = log.statusAt(name, index.value);
            const view = views[row] as Values;
            const core = mains[row]?.core;
            const isStep = step.value?.node === name && step.value.core === (core ?? step.value.core);
            const isSilent = status === 'silent' || stallMs !== undefined;
            const isStale =
              (nodes.get(name)?.missingUntil.get(core ?? '') ?? 0) > log.originMs + log.timeAt(index.value);
            return (
              <tr
                key={name}
                class={`${shownNode.value === name ? 'shown' : ''}${status === 'down' || isSilent ? ' down' : ''}`}
                onClick={() => (selectedNode.value = selectedNode.value === name ? null : name)}
              >
                <td title={name}>
                  <i class="dot" style={{ background: `var(${colourOf(status)})` }} />
                  {withShortNames(name, log.nodes)}
                </td>
                {isSilent ? (
                  <td class="silent" colSpan={columns.length + (hasLogs ? 1 : 0)}>
                    {stallMs === undefined ? noDataSince(since) : `stalled for ${duration(stallMs)}`}
                  </td>
                ) : null}
                {(isSilent ? [] : columns).map((key) => (
                  <td
                    key={key}
                    class={isStep && changed.has(key) ? 'changed' : ''}
                    title="Click to find the step that wrote this"
                    onClick={(event) => {
                      event.stopPropagation();
                      selectedNode.value = name;
                      askWhoWrote({ node: name, core, key }, `${spaced(key)} ${brief(view[key])}`);
                    }}
                  >
                    {isStale && key in view && !rarelyChanged.has(key)
                      ? '?'
                      : textOf(view[key], columns.length > 3 ? 14 : 24)}
                  </td>
                ))}
                {hasLogs && !isSilent ? (
                  <td class="entries">
                    {isStale && 'latest' in view ? (
                      'not kept'
                    ) : (
                      <Entries latest={view['latest']} commit={view['commit']} />
                    )}
                  </td>
                ) : null}
              </tr>
            );
          })}
          {left === 0 ? null : <tr key="below" style={{ height: `${left * rowHeight}px` }} />}
        </tbody>
      </table>
    </div>
  );
}

const othersMax = 30;

/** What the shown node knows about individual members, peers or slots. */
export function KnownOthers(): JSX.Element | null {
  const views = moment.value.nodes.get(shownNode.value)?.views;
  const { node, core = '', view: changed = {} } = step.value ?? {};
  const othersOf = (name: string): [string, unknown][] =>
    Object.entries(views?.get(name) ?? {}).filter(([key]) => !isFigure(key));
  // Several cores may have such entries. Prefer the core of the current step.
  const cores = [...(node === shownNode.value ? [core] : []), ...(views?.keys() ?? [])];
  const owner = cores.find((name) => othersOf(name).length > 0);
  if (owner === undefined) return null;
  const known = othersOf(owner);
  const isChanged = (key: string): boolean => node === shownNode.value && Object.hasOwn(changed, key);
  const others =
    known.length <= othersMax
      ? known
      : [...known.filter(([key]) => isChanged(key)), ...known.filter(([key]) => !isChanged(key))].slice(
          0,
          othersMax,
        );
  return (
    <dl class="context others" tabIndex={0} title={`What ${shownNode.value} knows`}>
      {others.map(([key, value]) => {
        const [name, text] = [withShortNames(key, run.value?.log.nodes ?? []), textOf(value, 60)];
        return (
          <div
            key={key}
            class={isChanged(key) ? 'changed' : ''}
            onClick={() => askWhoWrote({ node: shownNode.value, key }, `${name} ${text}`)}
          >
            <dt>{name}</dt>
            <dd title={`${textOf(value, 400)}\nClick to find the step that wrote this`}>{text}</dd>
          </div>
        );
      })}
      {known.length > others.length ? <div>and {known.length - others.length} more</div> : null}
    </dl>
  );
}

/** The other colours resemble those of a fault or an election. */
const termColours = 3;

/** The end of a log, with a cell for each entry. The colour shows its term, and committed entries are filled. */
function Entries({ latest, commit }: { latest: unknown; commit: unknown }): JSX.Element {
  const entries = Array.isArray(latest) ? (latest as readonly string[]) : [];
  return (
    <div class="tail">
      {entries.map((entry) => {
        const [, at = '0', term = '0', kind = ''] = /^(\d+)@(\d+) ?(.*)$/.exec(entry) ?? [];
        const isCommitted = Number(at) <= Number(commit);
        return (
          <span
            key={at}
            class={`entry${isCommitted ? ' committed' : ''}`}
            style={{ '--term': `var(--kind-${Number(term) % termColours})` }}
            title={`entry ${at} of term ${term}${kind === '' ? '' : `: ${kind}`}${isCommitted ? ', committed' : ''}`}
          >
            {term}
          </span>
        );
      })}
    </div>
  );
}
