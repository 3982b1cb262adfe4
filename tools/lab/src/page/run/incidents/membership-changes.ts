/** The failures that accompany a successful join, or change of the main group's members. They are no faults. */
import { mainGroup } from '../groups.ts';
import type { Evidence, Rare } from './evidence.ts';
import type { Period } from './incident.ts';
import { isRemovedAfter } from './removals.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A voter change that takes longer is an incident, even if it succeeds. */
const voterChangeMs = 30_000;
const memberRoles = ['voters', 'outgoing', 'learners'];

interface Configuration {
  readonly index: number;
  readonly atMs: number;
  readonly members: Fields;
}

const configurationsUntil = (all: readonly Rare[], untilMs: number): readonly Configuration[] =>
  all
    .filter(({ atMs, step }) => step.core === mainGroup && atMs <= untilMs)
    .flatMap(({ atMs, step }) =>
      (step.effects as readonly Fields[])
        .filter(({ type }) => type === 'membersChanged')
        .map(({ index, configuration }) => ({
          index: Number(index),
          atMs,
          members: configuration as Fields,
        })),
    );

const lists = ({ members }: Configuration, roles: readonly string[], node: string): boolean =>
  roles.flatMap((role) => members[role]).includes(node);

/**
 * The autopilot asks nodes that decline to vote, such as one that was just removed. It also races with an operator's change, and retries.
 * Neither is a fault, provided that the change is soon committed.
 */
function isHarmlessVoterChange(all: readonly Rare[], first: Rare, { toMs }: Period): boolean {
  const { reason = '', step, subject = step.node, atMs } = first;
  if (reason.endsWith('it is not eligible')) return true;
  if (toMs > atMs + voterChangeMs) return false;
  const configurations = configurationsUntil(all, atMs + voterChangeMs);
  // The configuration at the time of the failure counts, and each later one: another change may soon undo this one.
  const firstIndex = Math.max(...configurations.map((one) => (one.atMs <= atMs ? one.index : 0)));
  const isDone = (one: Configuration): boolean =>
    reason.startsWith('cannot remove')
      ? !lists(one, memberRoles, subject)
      : lists(one, ['voters', 'staging'], subject);
  return configurations.some((one) => one.index >= firstIndex && isDone(one));
}

/** Its peers keep dialling a removed node for a while after it has stopped. */
export function wasRemoved(all: readonly Rare[], node: string, { toMs }: Period): boolean {
  const [latest, ...earlier] = configurationsUntil(all, toMs).toSorted((a, b) => b.index - a.index);
  return (
    latest !== undefined &&
    !lists(latest, memberRoles, node) &&
    earlier.some((one) => lists(one, memberRoles, node))
  );
}

/** @param period of the episode that begins with this failure. */
export function followsMembershipChange(all: readonly Rare[], first: Rare, period: Period): boolean {
  const { code, subject, what } = first;
  if (what === 'removal attempt failed') return isRemovedAfter(all, subject ?? first.step.node, period.toMs);
  if (what === 'voter change failed') return isHarmlessVoterChange(all, first, period);
  return code === 'TRANSPORT_PEER_UNKNOWN' && subject !== undefined && wasRemoved(all, subject, period);
}

/** Nodes that are started together may be this far apart. */
const startMs = 60_000;

/** Whether nodes only dialled seeds that had not started yet, and soon met them. */
export function precedesJoin(evidence: Evidence, episode: readonly Rare[]): boolean {
  return episode.every(({ what, code = '', reason = '', subject, index, step, atMs }) => {
    const isUnanswered =
      (what === 'push/pull failed' || what === 'join failed') &&
      /refused|unreachable|timeout|timed out|no answer/i.test(`${code} ${reason}`);
    // The step of `manager.discovery` has no reason: that is in the steps of its attempts.
    if (!isUnanswered && what !== 'seeds failed') return false;
    const met = evidence.firstMet(step.node, subject) ?? -1;
    return met > index && evidence.log.timeAt(met) - atMs <= startMs;
  });
}
