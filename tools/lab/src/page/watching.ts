/** Watches live nodes. The steps of all of them form one run, which grows while the nodes work. */
import { batch } from '@preact/signals';
import { ClusterError, type TraceEvent } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { TracePart } from '@cluster/lab';
import { liveNodeError, parseLiveUrl, TraceMerger } from '@cluster/lab/internal';
import { stopAtBreakpoint } from './breakpoints.ts';
import { showTraces } from './opening.ts';
import { LiveSteps } from './run/live-steps.ts';
import { OpenRun } from './run/open-run.ts';
import { RunLog } from './run/run-log.ts';
import { Silences } from './run/silences.ts';
import { growth, index, isPlaying, notice, refuse, run, runs, seek } from './state.ts';

const everyMs = 250;
/**
 * A node sends something each second. After this many updates without data, it is shown as silent, and the others without waiting for it.
 * Updates are counted instead of time, because a busy page reads nothing either.
 */
const silentUpdatesMin = 2500 / everyMs;
/** With more steps, the page would need more memory than a browser provides. */
const stepsMax = 400_000;

interface Watched {
  readonly name: string;
  readonly steps: LiveSteps;
  /** The updates of the page since it last received something from the node. */
  silentUpdates: number;
  isOver: boolean;
}

let stopWatching: (() => void) | null = null;

/** @param addresses as nodes print them. */
export function watchNodes(addresses: readonly string[]): void {
  stopWatching?.();
  const stop = new AbortController();
  stopWatching = () => stop.abort();
  notice.value = null;
  try {
    const nodes = addresses.map(parseLiveUrl).map((url): Watched => {
      const node = { name: url.host, steps: new LiveSteps(url.host), silentUpdates: 0, isOver: false };
      // Each node is read on its own, so that one that is dead or frozen does not block the others.
      void receive(node, url, stop.signal);
      return node;
    });
    follow(nodes, stop);
  } catch (error) {
    refuse(error);
  }
}

async function ask(address: URL, signal: AbortSignal): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
  const name = address.host;
  const response = await fetch(address, { signal, credentials: 'omit', redirect: 'error' }).catch(
    (error: unknown) => {
      throw liveNodeError(name, `it does not respond (${describeError(error)})`);
    },
  );
  if (response.ok && response.body !== null) return response.body;
  const why = (await response.text()).slice(0, 300).trim().replace(/\.$/, '');
  throw liveNodeError(name, why === '' ? `it responded with HTTP ${response.status}` : why);
}

async function receive(node: Watched, url: URL, signal: AbortSignal): Promise<void> {
  let reader: ReadableStreamDefaultReader<string> | undefined;
  try {
    reader = (await ask(url, signal)).pipeThrough(new TextDecoderStream()).getReader();
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      node.steps.add(value);
      node.silentUpdates = 0;
    }
    if (node.steps.header === null) throw liveNodeError(node.name, 'its response is empty');
  } catch (error) {
    // Other errors only mean that the connection has ended.
    if (ClusterError.is(error) && !signal.aborted) refuse(error);
    void reader?.cancel().catch(() => undefined);
  }
  node.isOver = true;
}

function follow(nodes: readonly Watched[], stop: AbortController): void {
  const merger = new TraceMerger();
  const silences = new Silences();
  let shown: OpenRun | null = null;
  const timer = setInterval(() => {
    for (const node of nodes) node.silentUpdates++;
    const isOver = nodes.every((node) => node.isOver);
    const parts: TracePart[] = nodes.map((node) => ({
      source: node,
      records: node.steps.take(commonMs(nodes)),
    }));
    const silent = nodes.filter((node) => isSilent(node) && node.steps.isDrained);
    const records = silences.add(merger.add(parts), new Set(silent.flatMap(({ steps }) => [...steps.cores])));
    const header = nodes.find((node) => node.steps.header !== null)?.steps.header ?? null;
    if (shown !== null) grow(shown, records);
    else if (header !== null && records.length > 0) {
      shown = new OpenRun('live', new RunLog(header));
      shown.log.append(records);
      shown.connections.value = countOf(nodes);
      const problem = notice.peek();
      showTraces([shown]);
      notice.value = problem;
      if (!stopAtBreakpoint(-1, shown.log.length - 1)) seek(Infinity);
    }
    shown?.log.append(nodes.flatMap((node) => node.steps.states.splice(0)));
    const isClosed = stop.signal.aborted || (shown !== null && !runs.peek().includes(shown));
    const isFull = shown !== null && shown.log.length > stepsMax;
    const isEnding = isOver || isClosed || isFull;
    if (shown !== null) shown.connections.value = isEnding ? 'disconnected' : countOf(nodes);
    if (!isEnding) return;
    clearInterval(timer);
    stop.abort();
    if (isClosed || shown === null || notice.peek()?.isBad === true) return;
    const text = isFull
      ? `The limit of ${stepsMax.toLocaleString('en-US')} steps is reached. Reconnect to see later steps.`
      : 'The nodes have stopped or closed the connection.';
    notice.value = { text, isBad: false };
  }, everyMs);
}

const isSilent = ({ isOver, silentUpdates }: Watched): boolean => isOver || silentUpdates > silentUpdatesMin;

function countOf(nodes: readonly Watched[]): string {
  const silent = nodes.filter(isSilent).map(({ name }) => name);
  const missing = silent.length === 0 ? '' : ` (not from ${silent.join(', ')})`;
  return `receiving from ${nodes.length - silent.length} of ${nodes.length} URLs${missing}`;
}

/** The time up to which the steps of all nodes have arrived, so that they can be sorted. */
function commonMs(nodes: readonly Watched[]): number {
  return Math.min(Infinity, ...nodes.filter((node) => !isSilent(node)).map(({ steps }) => steps.latestMs));
}

/** Adds steps. While the last step is shown, the page follows the new ones, up to a breakpoint. */
function grow(live: OpenRun, records: readonly TraceEvent[]): void {
  if (records.length === 0) return;
  const isAtEnd = run.peek() === live && !isPlaying.peek() && index.peek() === live.log.length - 1;
  batch(() => {
    live.log.append(records);
    growth.value++;
    if (isAtEnd && !stopAtBreakpoint(index.peek(), live.log.length - 1)) seek(Infinity);
  });
}
