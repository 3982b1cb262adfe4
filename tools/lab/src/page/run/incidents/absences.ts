/** The members that are still missing when the traces end. */
import type { Evidence, Rare } from './evidence.ts';
import { instant } from './incident.ts';
import { wasRemoved } from './membership-changes.ts';
import { failedAttempts, isHearsay } from './outages.ts';
import { isRemovedAfter } from './removals.ts';

/** A trace shows when one of these ends. After a milder verdict, two nodes may just have nothing to exchange. */
const lastingVerdicts = new Set(['member declared dead', 'path down']);

/** A removed node is expected to be gone, although its peers keep dialling it for a while. */
function isGone({ log, rare: all }: Evidence, node: string, verdicts: readonly Rare[]): boolean {
  const last = verdicts.at(-1) as Rare;
  const joined = all.findLast(({ what, subject }) => what === 'member joined' && subject === node);
  return (
    wasRemoved(all, node, instant(log.endMs)) ||
    isRemovedAfter(all, node, joined?.atMs ?? 0) ||
    all.some(({ what, subject, index }) => what === 'member reaped' && subject === node && index > last.index)
  );
}

/** By member: the verdicts of the nodes that have not heard from it since, in order of time. */
export function openAbsences(evidence: Evidence): ReadonlyMap<string, readonly Rare[]> {
  const verdicts = evidence.rare.filter(
    ({ what, subject: node, step, index }) =>
      node !== undefined &&
      failedAttempts.has(what) &&
      !isHearsay(step) &&
      evidence.isStillAbsent(
        { node, observer: step.node, core: step.core, index },
        lastingVerdicts.has(what),
      ),
  );
  const byNode = Map.groupBy(verdicts, ({ subject = '' }) => subject);
  return new Map([...byNode].filter(([node, own]) => !isGone(evidence, node, own)));
}
