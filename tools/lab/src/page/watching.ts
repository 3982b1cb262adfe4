/** Watches live nodes. The steps of all of them form one run, which grows while the nodes work. */
import { batch } from '@preact/signals';
import { ClusterError, describeError, type TraceStep } from '@cluster/core';
import { showTraces } from './opening.ts';
import { JoinedLog, type StepsOfNode } from './run/join-logs.ts';
import { LiveSteps, nodeAddress, refusedNode } from './run/live-steps.ts';
import { OpenRun } from './run/open-run.ts';
import { growth, index, isPlaying, notice, refuse, run, runs, seek } from './state.ts';

const everyMs = 250;
/** After this time without data from a node, the steps of the others are shown without waiting for it. */
const silentMsMax = 1500;
/** After this time without data, the state of a node is shown as old. Every node has something to send each second. */
const oldMsMin = 3000;
/** With more steps, the page would need more memory than a browser provides. */
const stepsMax = 400_000;

interface Watched {
  readonly name: string;
  readonly steps: LiveSteps;
  /** When the page last received something from the node. */
  receivedAtMs: number;
  isOver: boolean;
  /** The page has shown that it has no newer data. */
  isOld: boolean;
}

let stopWatching: (() => void) | null = null;

/** @param addresses as nodes print them. */
export async function watchNodes(addresses: readonly string[]): Promise<void> {
  stopWatching?.();
  const stop = new AbortController();
  stopWatching = () => stop.abort();
  try {
    const answers = await Promise.all(addresses.map((address) => ask(nodeAddress(address), stop.signal)));
    const nodes = answers.map(({ name, body }): Watched => {
      const steps = new LiveSteps(name);
      const node = { name, steps, receivedAtMs: performance.now(), isOver: false, isOld: false };
      void receive(node, body);
      return node;
    });
    follow(nodes, stop);
  } catch (error) {
    if (stop.signal.aborted) return;
    stop.abort();
    refuse(error);
  }
}

interface Answer {
  readonly name: string;
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
}

async function ask(address: URL, signal: AbortSignal): Promise<Answer> {
  const name = address.host;
  const response = await fetch(address, { signal, credentials: 'omit', redirect: 'error' }).catch(
    (error: unknown) => {
      throw refusedNode(name, `it does not answer (${describeError(error)})`);
    },
  );
  if (response.ok && response.body !== null) return { name, body: response.body };
  const why = (await response.text()).slice(0, 300).trim().replace(/\.$/, '');
  throw refusedNode(name, why === '' ? `it answers ${response.status}` : why);
}

async function receive(node: Watched, body: Answer['body']): Promise<void> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      node.steps.add(value);
      node.receivedAtMs = performance.now();
    }
    if (node.steps.header === null) throw refusedNode(node.name, 'it sends nothing');
  } catch (error) {
    // Other errors only mean that the connection has ended.
    if (ClusterError.is(error)) refuse(error);
    void reader.cancel().catch(() => undefined);
  }
  node.isOver = true;
}

function follow(nodes: readonly Watched[], stop: AbortController): void {
  let shown: { readonly joined: JoinedLog; readonly run: OpenRun } | null = null;
  const timer = setInterval(() => {
    const isOver = nodes.every((node) => node.isOver);
    const steps: StepsOfNode[] = nodes.map((node) => ({
      source: node,
      steps: node.steps.take(commonMs(nodes)),
    }));
    steps.push({ source: follow, steps: nodes.flatMap(silence) });
    const header = nodes.find((node) => node.steps.header !== null)?.steps.header ?? null;
    if (header !== null && steps.some((node) => node.steps.length > 0)) {
      if (shown === null) {
        const joined = new JoinedLog(header);
        joined.append(steps);
        shown = { joined, run: new OpenRun('live', joined.log) };
        showTraces([shown.run]);
        seek(Infinity);
      } else grow(shown.run, () => shown?.joined.append(steps));
    }
    shown?.joined.log.append(nodes.flatMap((node) => node.steps.states.splice(0)));
    const isClosed = stop.signal.aborted || (shown !== null && !runs.peek().includes(shown.run));
    const isFull = shown !== null && shown.joined.log.length > stepsMax;
    if (!isOver && !isClosed && !isFull) return;
    clearInterval(timer);
    stop.abort();
    if (isClosed || shown === null || notice.peek()?.isBad === true) return;
    const text = isFull
      ? `${stepsMax.toLocaleString('en-US')} steps are as many as this page takes. Watch the nodes again to see what follows.`
      : 'The nodes have stopped, or cut this page off.';
    notice.value = { text, isBad: false };
  }, everyMs);
}

/** A step of the page's own, once, when a node sends nothing any more: else a leader that was killed would look like one for ever. */
function silence(node: Watched, _: number, nodes: readonly Watched[]): readonly TraceStep[] {
  const { isOver, receivedAtMs, steps } = node;
  const wasOld = node.isOld;
  node.isOld = steps.latestMs > 0 && (isOver || performance.now() - receivedAtMs > oldMsMin);
  if (!node.isOld || wasOld) return [];
  const at = Math.max(...nodes.map((one) => one.steps.latestMs));
  const input = { type: 'SILENT', since: steps.latestMs };
  const place = { seq: 0, t: at, at, node: steps.node, core: 'world' };
  return [{ kind: 'step', ...place, cause: null, input, machines: [], effects: [] }];
}

/** The time up to which the steps of all nodes have arrived, so that they can be sorted. */
function commonMs(nodes: readonly Watched[]): number {
  const nowMs = performance.now();
  const awaited = nodes.filter(({ isOver, receivedAtMs }) => !isOver && nowMs - receivedAtMs < silentMsMax);
  return Math.min(Infinity, ...awaited.map(({ steps }) => steps.latestMs));
}

/** Adds steps. If the last step was shown before, the new last step is shown afterwards. */
function grow(live: OpenRun, append: () => void): void {
  const isAtEnd = run.peek() === live && !isPlaying.peek() && index.peek() === live.log.length - 1;
  batch(() => {
    append();
    growth.value++;
    if (isAtEnd) seek(Infinity);
  });
}
