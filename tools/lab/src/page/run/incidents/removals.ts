/** The removals of nodes, from the steps of `manager.removal`. A failed attempt has a failure record, and one in flight has only its step. */
import { brief } from '../brief.ts';
import { replicaChangeOf } from '../replica-changes.ts';
import { duration } from '../times.ts';
import type { Evidence, Rare } from './evidence.ts';
import { type Incident, severities } from './incident.ts';
import { clockJumpMsMin, originOf } from './lifetimes.ts';

/** An election delays a step by less. */
const stuckMs = 5000;

const isRemoval = ({ what }: Rare): boolean => what === 'node removal';
const removedBy = ({ step }: Rare): unknown => (step.input as { readonly nodeId?: unknown }).nodeId;

/** A long drain takes several attempts, of which only the last succeeds. */
export const isRemovedAfter = (all: readonly Rare[], node: string, ms: number): boolean =>
  all.some(
    (rare) =>
      isRemoval(rare) && rare.step.input.type === 'RECORDED' && removedBy(rare) === node && rare.atMs >= ms,
  );

/** The removals that have waited in one step for long when the trace of their process ends. */
export function unfinishedRemovals(evidence: Evidence): readonly Incident[] {
  const { log, rare: all } = evidence;
  const latest = new Map(all.filter(isRemoval).map((rare) => [`${rare.step.node}\n${rare.step.core}`, rare]));
  return [...latest.values()].flatMap((rare) => {
    const { atMs: fromMs, index, step } = rare;
    const activity = replicaChangeOf(step);
    if (activity === undefined || step.machines.at(-1)?.to === 'idle') return [];
    const last = log.steps.findLastIndex(
      (one) => one.node === step.node && Math.abs(originOf(one) - originOf(step)) < clockJumpMsMin,
    );
    const toMs = log.timeAt(last);
    if (toMs - fromMs < stuckMs) return [];
    const text = `The removal of ${brief(removedBy(rare))} has waited in one step for ${duration(toMs - fromMs)}: ${brief(step.node)} ${activity}`;
    const incident = { kind: 'failure', nodes: [step.node], fromMs, toMs, index, text } as const;
    const isOngoing = evidence.isAtEnd(step.node, toMs);
    return { ...incident, isOngoing, severity: isOngoing ? severities.serious : severities.warning };
  });
}
