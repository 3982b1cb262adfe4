/** Explains the state of bootstrap to an operator. */
import type { ClusterError, Logger } from '@cluster/core';
import type { ManagerConfig } from '../../base/config.ts';
import { managerError } from '../../base/errors.ts';
import { isIn, type StateName } from './states.ts';
import { proposers, type Situation, type Survey } from './survey.ts';

/** Why a node without data does not bootstrap a cluster; null if it is about to, or has met no other node and `join` explains why. */
export function obstacleOf(situation: Situation, survey: Survey): string | null {
  const { peers, settings } = situation;
  if (survey.log !== 'none' && survey.log !== 'unconfirmed') return null;
  const holders = survey.holders.length > 0 ? survey.holders : situation.awaitedElsewhere;
  if (holders.length > 0 && !settings.isStored)
    return `waiting for ${holders.join(', ')}, which may still hold the cluster's data: check the network, or start it again. If it is gone for good, removeNode() or \`cluster remove\` allows a new, empty cluster`;
  if (holders.length > 0)
    return `waiting for ${holders.join(', ')}, which may hold the cluster's data: start it on its data directory. If the data is lost for good, removeNode() or \`cluster remove\` allows a new, empty cluster`;
  if (survey.log === 'unconfirmed') return null;
  if (!settings.mayPropose) return 'no cluster has been found, and this node never bootstraps one';
  const { expect, nodes } = proposers(situation);
  if (nodes.length < expect) return `${nodes.length} of ${expect} expected voters have met`;
  const dead = peers.filter(({ state }) => state === 'dead').map(({ id }) => id);
  return 2 * dead.length > peers.length
    ? `a bootstrap needs a majority of the known nodes: start ${dead.join(', ')}, or call removeNode()`
    : null;
}

/** Logs the state changes of `manager.bootstrap` that an operator should know of. */
export function logTransition(logger: Logger, from: StateName, to: StateName, { stored }: Situation): void {
  if (to === 'bootstrapping') logger.log('info', 'bootstrapping a new cluster');
  if (to === 'discarding') logger.log('info', 'joining an existing cluster: discarding the empty Raft log');
  if (to === 'startingOver.muting')
    logger.log(
      'warn',
      'starting over: most voters have restarted without a data directory, and no member has seen the cluster used',
    );
  if (to === 'fenced')
    logger.log('error', 'split brain: this node is fenced and refuses writes', {
      otherCluster: stored.fencedBy,
    });
  else if (from === 'fenced' && !isIn(to, 'startingOver'))
    logger.log('warn', 'the other cluster is gone: lifting the fence');
}

/** The setting by which this node could bootstrap a second cluster after losing its disk; null if there is none. */
export function riskySetting(
  { autopilot, bootstrap = 'auto', voters }: ManagerConfig,
  nodeId: string,
  voterCount: number,
): string | null {
  if (bootstrap === 'never' || voterCount < 2) return null;
  if (voters !== undefined)
    return voters.includes(nodeId) && voters.length < voterCount ? `voters: ${JSON.stringify(voters)}` : null;
  // A node that starts alone waits for its cluster to find it.
  if (autopilot === undefined || bootstrap === 'alone') return null;
  return autopilot.expect < voterCount - 1 ? `voters: { expect: ${autopilot.expect} }` : null;
}

/** The refusal of a join that has brought two clusters together. */
export function twoClusters(foreignMembers: readonly string[]): ClusterError {
  return managerError(
    'MANAGER_VOTERS_REQUIRED',
    `Cannot join ${foreignMembers.join(', ')}: that is a different cluster, and both Raft logs may contain data.`,
    {
      advice:
        'Decide which data to keep. Stop all nodes of the other side. Only then start each with an empty dataDir and `bootstrap: "never"`, and add it again.',
      retry: 'useless',
    },
  );
}

/** The refusal to remove a running voter of the cluster that this node is fenced for. */
export const stillRunning = (nodeId: string): ClusterError =>
  managerError(
    'MANAGER_SPLIT_BRAIN',
    `Cannot remove ${nodeId}: it is a running voter of a different cluster.`,
    {
      advice: 'To keep the data of this cluster, stop every voter of the other one, and then remove them.',
    },
  );
