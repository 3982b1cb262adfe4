/**
 * Makes the Raft configuration of one group follow that of another. The leader of the following group adds and removes
 * members one at a time. If it fails, the next leader completes the change. A leader that is being removed, or whose
 * main log has failed, no longer learns of changes, and transfers leadership instead.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import type { CompleteLog, CompleteStatus, MemberChange } from './ports.ts';
import type { LeadershipTransfers } from './leadership-transfers.ts';
import { silentMembers, type Successor } from './successors.ts';

const checkIntervalMs = 1000;
/** A caller is waiting for a change in progress. */
const soonMs = 50;
const changeTimeoutMs = 30_000;
/** Limits the leader changes while the main logs of all voters have failed. */
const transferBackoffMs = 30_000;

/** The next change that gives `follower` the members of `data`; null when there is none now. Additions come before removals. */
export function nextChange(data: CompleteStatus, follower: CompleteStatus): MemberChange | null {
  const wanted = [...data.voters, ...data.learners];
  const there = [...follower.voters, ...follower.learners];
  const missing = wanted.find((node) => !there.includes(node));
  if (missing !== undefined)
    return { nodeId: missing, becomes: data.voters.includes(missing) ? 'staged' : 'learner' };
  // Raft promotes a staged learner by itself.
  const promoted = data.voters.find(
    (node) => follower.learners.includes(node) && !follower.staging.includes(node),
  );
  if (promoted !== undefined) return { nodeId: promoted, becomes: 'staged' };
  if (!haveVotes(data.voters, follower, silentMembers(follower))) return null;
  const gone = there.find((node) => !wanted.includes(node));
  return gone === undefined ? null : { nodeId: gone, becomes: 'removed' };
}

/** Whether these nodes vote in a group. A silent minority is excused: it cannot catch up, and would block every later change. */
export function haveVotes(
  nodes: readonly string[],
  { voters }: CompleteStatus,
  silent: readonly string[],
): boolean {
  const without = nodes.filter((node) => !voters.includes(node));
  return (
    without.length === 0 ||
    (2 * without.length < nodes.length && without.every((node) => silent.includes(node)))
  );
}

const silentVoters = (status: CompleteStatus): readonly string[] =>
  silentMembers(status).filter((node) => status.voters.includes(node));

/**
 * A silent voter whose replacement already votes in this group; undefined if there is none. It must lose its vote here before the main
 * group removes it: with four voters, a second failure would otherwise cost this group its quorum while the main group looks healthy.
 */
function replacedVoter(status: CompleteStatus, expectedVoters: number): string | undefined {
  const silent = silentVoters(status);
  return status.voters.length - silent.length >= expectedVoters ? silent[0] : undefined;
}

function changesOf(
  data: CompleteStatus,
  follower: CompleteStatus,
  expectedVoters: number,
): readonly MemberChange[] {
  const nodeId = replacedVoter(follower, expectedVoters);
  if (nodeId !== undefined && data.voters.includes(nodeId))
    return [
      { nodeId, becomes: 'removed' },
      { nodeId, becomes: 'staged' },
    ];
  const change = nextChange(data, follower);
  return change === null ? [] : [change];
}

/** @param expectedVoters `voters.expect`, if the voters are managed automatically. */
export function followMembers(
  data: CompleteLog,
  follower: CompleteLog,
  clock: Clock,
  transfers: LeadershipTransfers,
  expectedVoters = Infinity,
): { cancel(): void } {
  let timer: TimerHandle | null = null;
  let isCancelled = false;
  let nextTransferMs = -Infinity;
  const checkAfter = (ms: number): void => {
    timer?.cancel();
    if (!isCancelled) timer = clock.setTimer(ms, () => void check());
  };
  const check = async (): Promise<void> => {
    timer = null;
    const [from, to] = [data.status(), follower.status()];
    if (data.hasFailed()) {
      const isDue = to.role === 'leader' && clock.nowMs() >= nextTransferMs;
      const request = {
        reason: 'main log failed',
        timeoutMs: checkIntervalMs,
        accepts: isResponsive,
      } as const;
      if (isDue && (await transfers.attempt(follower, request)) === 'transferred')
        nextTransferMs = clock.nowMs() + transferBackoffMs;
      return checkAfter(checkIntervalMs);
    }
    // Only committed configurations count: an uncommitted one may be overwritten.
    const isAgreed = from.membersIndex <= from.commitIndex && from.voters.length > 0;
    // If a change was refused or is late, the next check sees what is left to do.
    if (to.role === 'leader' && from.standing === 'none') {
      // A voter that has left may still be listed in both groups.
      const remains = (one: Successor): boolean => isResponsive(one) && from.voters.includes(one.nodeId);
      const accepts = transfers.successors(follower, remains).length > 0 ? remains : isResponsive;
      await transfers.attempt(follower, {
        reason: 'removed from the main group',
        timeoutMs: checkIntervalMs,
        accepts,
      });
    } else if (to.role === 'leader' && isAgreed) {
      const changes = changesOf(from, to, expectedVoters);
      if (changes.length > 0)
        await follower.changeMembers(changes, { timeoutMs: changeTimeoutMs }).catch(() => undefined);
    }
    const isSettled = isAgreed && nextChange(from, to) === null && haveVotes(from.voters, to, []);
    checkAfter(isSettled || to.role !== 'leader' ? checkIntervalMs : soonMs);
  };
  data.onEvent(({ type }) => {
    if (type === 'MembersChanged' && timer !== null) checkAfter(soonMs);
  });
  checkAfter(checkIntervalMs);
  return {
    cancel: () => {
      isCancelled = true;
      timer?.cancel();
    },
  };
}

const isResponsive = ({ isSilent }: Successor): boolean => !isSilent;
