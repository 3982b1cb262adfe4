/** Finds the point from which the simulator can continue a run of live nodes, and the external events after it. */
import { type TraceCheckpoint, type TraceStep, unpackPlain } from '@cluster/core';
import type { CoreState, MachineDefinition } from '@cluster/core/internal';
import { plainEqual } from '@cluster/core/support';
import type { LiveStart } from '@cluster/worlds/lab';
import type { RunLog } from './run-log.ts';

/** Every live node has steps each second. */
const silentMsMax = 1500;
const writesMax = 2000;

/** The time of a node's last step, if the other nodes continued without it. */
export function diedAtMs(log: RunLog, node: string): number | null {
  const lastMs = log.timeAt(log.lastOf.get(node) ?? -1);
  return lastMs < log.endMs - silentMsMax ? lastMs : null;
}

/**
 * Whether a node has the membership or Raft machines of another release, whose checkpoints the simulator cannot restore.
 * @param ours the definitions of the lab's own machines.
 */
export function hasOtherRelease(log: RunLog, ours: readonly MachineDefinition[]): boolean {
  const continued = ours.filter(({ id }) => /^(raft|swim)\./.test(id));
  return [...new Set(log.states.map(({ node }) => node))].some((node) => {
    const recorded = continued.map(({ id }) => log.definitionAt(node, id, Infinity));
    return (
      recorded.every((one) => one === undefined) ||
      recorded.some((one, at) => one !== undefined && !plainEqual(one, continued[at]))
    );
  });
}

/**
 * @param untilMs the latest checkpoints up to this time are taken, or else the first ones.
 * @param spared a node that does not die.
 * @returns null when the nodes have sent no checkpoints of the same moment.
 */
export function liveStart(
  log: RunLog,
  untilMs: number,
  spared?: string,
): { readonly start: LiveStart; readonly atMs: number } | null {
  const timeOf = ({ t }: TraceCheckpoint): number => t - log.originMs;
  const watched = [...new Set(log.states.map(({ node }) => node))];
  // Nodes make their checkpoints at the full seconds of their clocks.
  const bySecond = new Map<number, readonly TraceCheckpoint[]>();
  for (const state of log.states) {
    const second = Math.round(state.t / 1000);
    bySecond.set(second, [...(bySecond.get(second) ?? []), state]);
  }
  const rounds = [...bySecond.values()]
    .map((states) => ({ states, from: Math.min(...states.map(timeOf)), to: Math.max(...states.map(timeOf)) }))
    .filter(({ states, from, to }) => {
      const isGone = (node: string): boolean => node !== spared && (diedAtMs(log, node) ?? Infinity) < from;
      const isWhole = watched.every((node) => isGone(node) || states.some((one) => one.node === node));
      // Checkpoints from both sides of an election do not fit together.
      const between = log.steps.slice(log.indexAt(from - 1) + 1, log.indexAt(to + 1) + 1);
      return isWhole && !between.some(({ view }) => view?.['term'] !== undefined);
    });
  const round = rounds.findLast(({ from }) => from <= untilMs) ?? rounds[0];
  if (round === undefined) return null;
  const { states, from } = round;
  // A node with several URLs sends a checkpoint on each.
  const nodes = log.nodes
    .filter((node) => states.some((one) => one.node === node))
    .map((node) => ({
      node,
      cores: states
        .filter((one) => one.node === node)
        .flatMap(({ state }) => unpackPlain(state) as readonly CoreState[]),
    }));
  const crashes = nodes.flatMap(({ node }) => {
    const diedMs = node === spared ? null : diedAtMs(log, node);
    return diedMs === null ? [] : [{ node, atMs: diedMs - from }];
  });
  const writes: LiveStart['writes'][number][] = [];
  for (let at = log.indexAt(from) + 1; at < log.length && writes.length < writesMax; at++) {
    const { node, core, input } = log.steps[at] as TraceStep;
    const { length: count = 0 } = (input as { readonly proposals?: readonly unknown[] }).proposals ?? {};
    if (count > 0) writes.push({ node, core, atMs: log.timeAt(at) - from, count });
  }
  // The median, because a message is sometimes mistaken for an identical one that was sent much earlier.
  const flights = log.messages
    .filter(({ sentAt }) => Math.abs(sentAt - from) < 2000)
    .map(({ sentAt, fates }) => (fates[0]?.at ?? sentAt) - sentAt)
    .toSorted((a, b) => a - b);
  const delayMs = Math.max(0.1, flights[flights.length >> 1] ?? 0);
  return { start: { nodes, delayMs, crashes, writes }, atMs: from };
}
