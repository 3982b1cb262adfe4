/**
 * Joins the traces of several live nodes to one run, in the order of their wall clocks, and finds causes that lead from
 * one node to another.
 *
 * Each node numbers only its own steps, so all steps get new numbers. A sent and a received message are the same if
 * content, sender and receiver are equal. The clocks of two machines may differ, so a message may seem to be received
 * before it was sent.
 */
import { stringifyPlain, type TraceCheckpoint, type TraceHeader, type TraceStep } from '@cluster/core';
import { RunLog } from './run-log.ts';

/** @returns null when the traces are not of live nodes with a common time: then each has to be shown separately. */
export function joinLogs(logs: readonly RunLog[]): RunLog | null {
  const isLive = ({ header, steps }: RunLog): boolean =>
    header.seed === undefined && header.run === undefined && steps[0]?.at !== undefined;
  if (logs.length < 2 || !logs.every(isLive)) return null;
  const [first] = logs as readonly [RunLog];
  const joined = new JoinedLog(first.header);
  joined.append(logs.map((log) => ({ source: log, steps: log.steps })));
  const checkpoints = logs.flatMap((log) =>
    [...log.begins.values()].flat().map((checkpoint): TraceCheckpoint => {
      // After its step, which the node may have dropped from its memory.
      const seq = joined.numberOf(log, log.steps[log.indexOf(checkpoint.seq)]?.seq ?? 0) ?? 0;
      return { ...checkpoint, seq };
    }),
  );
  joined.log.append([...checkpoints, ...logs.flatMap(({ states }) => states)]);
  return joined.log;
}

/** Steps of one node, in the order in which it took them. */
export interface StepsOfNode {
  /** Identifies the node that has numbered the steps: the same object for the same node. */
  readonly source: object;
  readonly steps: readonly TraceStep[];
}

/** One run with the steps of several nodes. Steps can be added while the nodes work. */
export class JoinedLog {
  readonly log: RunLog;
  readonly #numbers = new Map<object, Map<number, number>>();
  readonly #sent = new SentMessages();

  constructor(header: TraceHeader) {
    this.log = new RunLog(header);
  }

  /** The number of a step in the joined run. */
  numberOf(source: object, seq: number): number | undefined {
    return this.#numbers.get(source)?.get(seq);
  }

  /** @param nodes with steps that are no earlier than those before. */
  append(nodes: readonly StepsOfNode[]): void {
    const all = nodes
      .flatMap(({ source, steps }) => steps.map((step) => ({ source, step })))
      // Stable: the steps of one node stay in their order, also where its clock was set back.
      .toSorted((a, b) => (a.step.at ?? 0) - (b.step.at ?? 0));
    const before = this.log.length;
    for (const [index, { source, step }] of all.entries()) {
      const numbers = this.#numbers.get(source) ?? new Map<number, number>();
      this.#numbers.set(source, numbers.set(step.seq, before + index + 1));
      this.#sent.collect(step, before + index + 1);
    }
    this.log.append(
      all.map(({ source, step }, index): TraceStep => {
        const sender = this.#sent.take(step);
        const own = step.cause === null ? null : (this.numberOf(source, step.cause) ?? null);
        return { ...step, seq: before + index + 1, cause: own ?? sender };
      }),
    );
  }
}

interface SentStep {
  readonly seq: number;
  readonly at: number;
}

/** Sent messages that have not been found at their receivers yet. */
class SentMessages {
  readonly #steps = new Map<string, SentStep[]>();
  /** By node: from which time on all its steps are known. */
  readonly #knownSince = new Map<string, number>();

  collect({ node, effects, at = 0 }: TraceStep, seq: number): void {
    for (const effect of effects as readonly { readonly to?: unknown; readonly message?: unknown }[]) {
      if (typeof effect.to !== 'string' || effect.message === undefined) continue;
      const key = keyOf(node, effect.to, effect.message);
      const steps = this.#steps.get(key);
      if (steps === undefined) this.#steps.set(key, [{ seq, at }]);
      else steps.push({ seq, at });
    }
  }

  /** The step that sent the message of this step. To be called for every step, in order. */
  take({ node, seq, input, at = 0 }: TraceStep): number | null {
    // A node counts its steps from 1.
    if (!this.#knownSince.has(node)) this.#knownSince.set(node, seq === 1 ? 0 : at);
    if (input.type === 'MISSED') this.#knownSince.set(node, at);
    const { from, message } = input as { readonly from?: unknown; readonly message?: unknown };
    if (typeof from !== 'string' || message === undefined) return null;
    const steps = this.#steps.get(keyOf(from, node, message)) ?? [];
    // Many messages, e.g. heartbeats, are equal. Those that were sent earlier have arrived at steps that are not in the trace.
    const since = this.#knownSince.get(node) ?? 0;
    const first = steps.findIndex((sent) => sent.at >= since);
    return first === -1 ? null : (steps.splice(0, first + 1).at(-1)?.seq ?? null);
  }
}

const keyOf = (from: string, to: string, message: unknown): string =>
  `${from}\n${to}\n${stringifyPlain(message)}`;
