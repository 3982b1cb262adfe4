/** The list of all steps. Only the visible rows are rendered. */
import { computed, signal } from '@preact/signals';
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { dependOn } from '../depend-on.ts';
import type { RunLog } from '../run/run-log.ts';
import { isListed } from '../run/gaps.ts';
import { changesOf, grouped, isTroubled } from '../run/labels.ts';
import { matcherOf } from '../run/search.ts';
import { timeIn } from '../run/times.ts';
import { titleOf } from '../run/titles.ts';
import {
  growth,
  index,
  isFocused,
  isOnSubject,
  isPlaying,
  related,
  reveal,
  run,
  search,
  seek,
} from '../state.ts';
import { withShortNames } from './short-names.ts';
import { story } from '../story.ts';

const rowHeight = 21;
const rowsAround = 8;
/** More than are ever rendered. While a run plays, the same elements show other steps, which is faster than new ones. */
const rowsKept = 200;
const scrollTop = signal(0);
const viewHeight = signal(300);

/** The steps that the user has asked for, of all Raft groups; null without a search or filter. */
const found = computed<readonly number[] | null>(() => {
  const log = run.value?.log;
  if (log === undefined) return null;
  const matches = matcherOf(log, search.value);
  const ofSubject = isOnSubject.value ? new Set(story.value?.related) : null;
  if (matches === null && !isFocused.value && ofSubject === null) return null;
  dependOn(growth);
  const chain = isFocused.value
    ? new Set([...related.value.past, index.value, ...related.value.future])
    : null;
  return indexesOf(
    log,
    (step, at) => chain?.has(at) !== false && ofSubject?.has(step.seq) !== false && matches?.(at) !== false,
  );
});

/** Which steps are in the list; null: all. */
const chosen = computed<readonly number[] | null>(() => {
  const log = run.value?.log;
  dependOn(growth);
  if (found.value !== null || log === undefined) return found.value;
  const { groups, gaps } = log;
  if (!groups.areSeveral && gaps.length === 0) return null;
  return indexesOf(log, (step) => isListed(step) && !groups.hides(step.core));
});

function indexesOf(log: RunLog, isWanted: (step: TraceStep, at: number) => boolean): readonly number[] {
  const indexes: number[] = [];
  for (const [at, step] of log.steps.entries()) if (isWanted(step, at)) indexes.push(at);
  return indexes;
}

/** Goes to the next or previous step of the list, which has only the matches while a search is active. */
export function seekListed(direction: 1 | -1): void {
  const list = chosen.value;
  if (list === null) return seek(index.value + direction);
  const next =
    direction === 1 ? list.find((at) => at > index.value) : list.findLast((at) => at < index.value);
  if (found.value === null) return seek(next ?? index.value + direction);
  // After the last match comes the first one, and the other way round.
  const match = next ?? (direction === 1 ? list[0] : list.at(-1));
  if (match !== undefined) reveal(match);
}

export const SearchField = (): JSX.Element => (
  <div class="search">
    <input
      id="search"
      type="search"
      placeholder="Search the steps ( / )"
      aria-label="Search the steps"
      title={'A code, name, time of day or session ID; key=value; "a phrase"; !word to exclude'}
      value={search.value}
      onInput={(event) => (search.value = event.currentTarget.value)}
      onKeyDown={(event) => {
        if (event.key === 'Enter') seekListed(event.shiftKey ? -1 : 1);
      }}
    />
    {search.value === '' || found.value === null ? null : <span>{grouped(found.value.length)} found</span>}
  </div>
);

export function StepLog(): JSX.Element {
  const place = useRef<HTMLDivElement>(null);
  dependOn(growth);
  const log = run.value?.log;
  const list = chosen.value;
  const count = list?.length ?? log?.length ?? 0;
  const current = index.value;
  const row = list === null ? current : list.findLastIndex((at) => at <= current);
  useEffect(() => {
    const { current: box } = place;
    if (box === null) return;
    const y = row * rowHeight;
    // Scrolls only when the row is not visible: a list that jumps at every step cannot be read.
    if (y < box.scrollTop + rowHeight) box.scrollTop = y - box.clientHeight / 2;
    else if (y > box.scrollTop + box.clientHeight - 3 * rowHeight) box.scrollTop = y - box.clientHeight / 2;
  }, [row, log, found.value === null, search.value]);
  useEffect(() => {
    const observer = new ResizeObserver(() => (viewHeight.value = place.current?.clientHeight ?? 0));
    if (place.current !== null) observer.observe(place.current);
    return () => observer.disconnect();
  }, []);
  const from = Math.max(0, Math.floor(scrollTop.value / rowHeight) - rowsAround);
  const to = Math.min(count, Math.ceil((scrollTop.value + viewHeight.value) / rowHeight) + rowsAround);
  const rows: JSX.Element[] = [];
  for (let at = from; at < to; at++) {
    const of = list === null ? at : (list[at] as number);
    if (log !== undefined)
      rows.push(
        <Row
          key={isPlaying.value ? at % rowsKept : of}
          log={log}
          at={of}
          top={at * rowHeight}
          isCurrent={of === current}
        />,
      );
  }
  return (
    <div
      class={log?.isReal === true ? 'log real' : 'log'}
      ref={place}
      role="listbox"
      tabIndex={0}
      aria-label="Steps"
      onScroll={(event) => {
        scrollTop.value = event.currentTarget.scrollTop;
      }}
    >
      <div style={{ height: `${count * rowHeight}px` }}>{rows}</div>
      {count === 0 && search.value !== '' ? (
        <p class="empty">
          No step matches.{(log?.gaps.length ?? 0) > 0 ? ' Older routine steps were not kept.' : ''}
        </p>
      ) : null}
    </div>
  );
}

interface RowProps {
  readonly log: RunLog;
  readonly at: number;
  readonly top: number;
  readonly isCurrent: boolean;
}

function Row({ log, at, top, isCurrent }: RowProps): JSX.Element {
  const step = log.steps[at] as RunLog['steps'][number];
  const { past, future } = related.value;
  const relation = past.has(at) ? ' past' : future.has(at) ? ' future' : '';
  const title = titleOf(log, at);
  const changes = changesOf(step).join(', ');
  const isBreak = log.broke !== undefined && log.indexOf(log.broke.seq) === at;
  return (
    <div
      role="option"
      aria-selected={isCurrent}
      class={`row${isCurrent ? ' current' : ''}${relation}${isBreak ? ' broke' : ''}${step.core !== 'world' ? '' : step.input.type === 'MISSED' ? ' missed' : ' world'}`}
      style={{ top: `${top}px` }}
      title={`${title}\n${changes}`}
      onClick={() => reveal(at)}
    >
      <span class="time">{log.isReal ? timeIn(log, log.timeAt(at)) : log.timeAt(at).toFixed(1)}</span>
      <b title={step.node}>{step.node === '' ? '·' : withShortNames(step.node, log.nodes)}</b>
      <span class="what">
        {log.groups.hides(step.core) ? `[${log.groups.labelOf(step.core)}] ` : ''}
        {withShortNames(title, log.nodes)}
        <em
          class={
            notableOf(step)?.kind === 'failure' ||
            step.machines.some(({ from, to }) => from !== to && isTroubled(to))
              ? 'failed'
              : ''
          }
        >
          {withShortNames(changes, log.nodes)}
        </em>
      </span>
    </div>
  );
}
