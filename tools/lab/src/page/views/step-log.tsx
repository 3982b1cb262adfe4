/** The list of all steps. Only the visible rows are rendered. */
import { computed, signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { RunLog } from '../run/run-log.ts';
import { brief, changesOf, titleOf } from '../run/labels.ts';
import { growth, index, isFocused, isOnSubject, isPlaying, related, run, search, seek } from '../state.ts';
import { story } from '../story.ts';

const rowHeight = 21;
const rowsAround = 8;
/** More than are ever rendered. While a run plays, the same elements show other steps, which is faster than new ones. */
const rowsKept = 200;
const scrollTop = signal(0);
const viewHeight = signal(300);

/** By run: the searchable text of each step, which contains everything that the page shows of it. */
const texts = new WeakMap<RunLog, string[]>();

function textOf(log: RunLog, at: number): string {
  let known = texts.get(log);
  if (known === undefined) texts.set(log, (known = []));
  return (known[at] ??= describe(log, at).toLowerCase());
}

function describe(log: RunLog, at: number): string {
  const step = log.steps[at] as RunLog['steps'][number];
  const { seq, node, core, machines, view = {} } = step;
  const names = machines.map(({ machine, instance }) => `${machine} ${instance}`);
  const words = [seq, node, core, titleOf(log, at), ...changesOf(step), ...names];
  return `${words.join(' ')} ${brief(view, lettersSearched)}`;
}

const lettersSearched = 400;

/** Which steps are in the list; null: all. */
const chosen = computed<readonly number[] | null>(() => {
  const log = run.value?.log;
  const words = search.value
    .toLowerCase()
    .split(/\s+/)
    .filter((word) => word !== '');
  const ofSubject = isOnSubject.value ? new Set(story.value?.related) : null;
  if (log === undefined || (words.length === 0 && !isFocused.value && ofSubject === null)) return null;
  void growth.value;
  const { past, future } = related.value;
  const found: number[] = [];
  for (let at = 0; at < log.length; at++) {
    if (isFocused.value && at !== index.value && !past.has(at) && !future.has(at)) continue;
    if (ofSubject?.has(log.steps[at]?.seq ?? 0) === false) continue;
    if (words.length > 0) {
      const text = textOf(log, at);
      if (!words.every((word) => text.includes(word))) continue;
    }
    found.push(at);
  }
  return found;
});

/** Goes to the next or previous step of the list, which has only the matches while a search is active. */
export function seekListed(direction: 1 | -1): void {
  const list = chosen.value;
  if (list === null) return seek(index.value + direction);
  const next =
    direction === 1 ? list.find((at) => at > index.value) : list.findLast((at) => at < index.value);
  // After the last match comes the first one, and the other way round.
  const found = next ?? (direction === 1 ? list[0] : list.at(-1));
  if (found !== undefined) seek(found);
}

export function StepLog(): JSX.Element {
  const place = useRef<HTMLDivElement>(null);
  void growth.value;
  const log = run.value?.log;
  const list = chosen.value;
  const count = list?.length ?? log?.length ?? 0;
  const current = index.value;
  const row = list === null ? current : list.findLastIndex((at) => at <= current);
  useEffect(() => {
    const { current: box } = place;
    if (box === null) return;
    viewHeight.value = box.clientHeight;
    const y = row * rowHeight;
    // Scrolls only when the row is not visible: a list that jumps at every step cannot be read.
    if (y < box.scrollTop + rowHeight) box.scrollTop = y - box.clientHeight / 2;
    else if (y > box.scrollTop + box.clientHeight - 3 * rowHeight) box.scrollTop = y - box.clientHeight / 2;
  }, [row, log, list === null]);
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
      class="log"
      ref={place}
      role="listbox"
      tabIndex={0}
      aria-label="Steps"
      onScroll={(event) => {
        scrollTop.value = event.currentTarget.scrollTop;
        viewHeight.value = event.currentTarget.clientHeight;
      }}
    >
      <div style={{ height: `${count * rowHeight}px` }}>{rows}</div>
      {count === 0 && search.value !== '' ? <p class="empty">No step matches.</p> : null}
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
  const changes = changesOf(step).join(', ');
  const isBreak = log.broke !== undefined && log.indexOf(log.broke.seq) === at;
  return (
    <div
      role="option"
      aria-selected={isCurrent}
      class={`row${isCurrent ? ' current' : ''}${relation}${isBreak ? ' broke' : ''}${step.core === 'world' ? ' world' : ''}`}
      style={{ top: `${top}px` }}
      title={changes}
      onClick={() => seek(at)}
    >
      <span class="time">{log.timeAt(at).toFixed(1)}</span>
      <b>{step.node === '' ? '·' : step.node}</b>
      <span class="what">
        {titleOf(log, at)}
        <em>{changes}</em>
      </span>
    </div>
  );
}
