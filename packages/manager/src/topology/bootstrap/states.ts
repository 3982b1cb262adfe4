/** What each state of `manager.bootstrap` means for the rest of the node. */
import type { SnapshotFrom } from 'xstate';
import { paceMs } from '../../base/cluster-size.ts';
import type { bootstrapMachine } from './bootstrap.machine.ts';
import { type Situation, votersOf } from './survey.ts';

type PathOf<V> = V extends string ? V : { [K in keyof V & string]: `${K}.${PathOf<V[K]>}` }[keyof V & string];
type ParentOf<Path> = Path extends `${infer Parent}.${string}` ? Parent : never;

/** A leaf state, such as `member.serving`. */
export type StateName = PathOf<SnapshotFrom<typeof bootstrapMachine>['value']>;

export const isIn = (state: StateName, parent: ParentOf<StateName>): boolean =>
  state.startsWith(`${parent}.`);

/**
 * What the Raft groups of the node may do.
 * - `open`: everything. `growing`: membership changes, but not the first write. `held`: neither.
 * - `isolated`: as `held`; the node also exchanges no Raft messages, reports no leader and grants no locks.
 * - `fenced`: as `isolated`, but writes fail instead of waiting.
 */
export type Admission = 'open' | 'growing' | 'held' | 'isolated' | 'fenced';

/** Null while a stored log is opened: the admission that it was opened with still applies. */
export const admissions: Readonly<Record<StateName, Admission | null>> = {
  opening: null,
  discovering: 'isolated',
  'verifying.polling': 'isolated',
  'waiting.searching': 'held',
  'waiting.settling': 'held',
  'waiting.proposing': 'held',
  'waiting.following': 'held',
  bootstrapping: 'held',
  'provisional.contested': 'held',
  'provisional.uncontested': 'open',
  discarding: 'held',
  'startingOver.muting': 'isolated',
  'startingOver.resetting': 'isolated',
  'member.growing': 'growing',
  'member.serving': 'open',
  'member.suspecting': 'open',
  'member.disputing': 'open',
  fenced: 'fenced',
};

/** Whether it is settled which log serves this node's calls: its own, that of other nodes, or none because it never bootstraps one. */
export function hasCluster(state: StateName, situation: Situation): boolean {
  if (isIn(state, 'waiting')) return situation.claim.type === 'none' || votersOf(situation).length > 0;
  return isIn(state, 'member') || state === 'fenced' || state === 'provisional.uncontested';
}

/** Raft has no event for some of the changes that a survey depends on, such as the assignment of the log ID. */
const surveyIntervalsMs = { changing: 100, unsettled: 1000, settled: 10_000 };

/** @param isAwaited a call is waiting for the next survey. */
export function surveyIntervalMs(state: StateName, situation: Situation, isAwaited: boolean): number {
  const { log, claim, peers } = situation;
  const awaitsLogId = claim.type === 'kept' && claim.log === null && log?.hasLeader === true;
  const isChanging =
    isAwaited || state === 'opening' || isIn(state, 'verifying') || state === 'member.growing' || awaitsLogId;
  const isSettled = log === null || (state === 'member.serving' && log.id !== null);
  const { changing, unsettled, settled } = surveyIntervalsMs;
  if (!isChanging) return isSettled ? settled : unsettled;
  // The cluster waits for its voters. For the other nodes, a survey is background work.
  const pauseMs =
    log?.standing === 'voter' ? 0 : paceMs(peers.filter((peer) => peer.state === 'alive').length);
  return Math.min(unsettled, changing + pauseMs);
}
