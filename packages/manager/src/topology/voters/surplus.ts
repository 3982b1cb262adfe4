/** With `voters: { expect }`, adding a voter costs another one its vote. This tells the operator beforehand. */
import { tagNames } from '../../network/membership/node-info.ts';
import type { MemberView } from '../../network/membership/ports.ts';
import { isManaged, spareOf } from './autopilot.ts';
import { nextChange, type Server } from './plan.ts';

export interface VoterConfiguration {
  readonly voters: readonly string[];
  readonly leaderId: string;
  readonly member: (nodeId: string) => MemberView | undefined;
  /** Whether `shards.replicas` is a number. */
  readonly isPlaced: boolean;
}

/**
 * What the leader's autopilot will do once the node votes; null if nothing. It is a forecast, since the leader decides later, and prefers
 * to remove a voter that it has recently seen down.
 */
export function surplusWarning(
  nodeId: string,
  { isPlaced, leaderId, member, voters }: VoterConfiguration,
): string | null {
  const expect = Number(member(leaderId)?.tags[tagNames.expectedVoters] ?? Infinity);
  if (voters.includes(nodeId) || voters.length < expect) return null;
  const servers = [...voters, nodeId].toSorted().map((id): Server => {
    const known = member(id);
    const isNewest = id === nodeId;
    return {
      ...(known === undefined ? { id, datacenter: '', rack: '' } : spareOf(known)),
      role: 'voter',
      health: isNewest || known?.state === 'Alive' ? 'stable' : 'failed',
      isManaged: isManaged(known),
      isNewest,
    };
  });
  const change = nextChange(servers, expect, leaderId);
  if (change?.action !== 'remove') return null;
  const isDown = change.reason === 'failed';
  return [
    `The cluster keeps ${expect} voters (voters.expect), so the leader removes one after ${nodeId} is added:`,
    isDown ? `${change.nodeId}, if it stays down.` : `probably ${change.nodeId}, after about 10 s.`,
    isPlaced
      ? 'That node becomes a learner, and keeps its replicas.'
      : 'That node becomes a spare, and its replica is no longer updated or used.',
    isDown ? [] : 'To choose another one, remove it within that time.',
    `To keep all voters, add ${nodeId} as a learner (--learner, or voter: false), or raise voters.expect on every node.`,
  ]
    .flat()
    .join(' ');
}
