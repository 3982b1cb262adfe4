/** Cluster events as log lines. */
import { printable } from '@cluster/core/support';
import type { ClusterEvent, LifecycleState, MembershipEvent } from '../../base/types.ts';

/** Describes an event in one line. Control characters are escaped, because peers choose their own names and keys. */
export const eventText = (event: ClusterEvent): string => printable(describe(event));

const lifecycleText: Readonly<Record<LifecycleState, string>> = {
  created: 'this node is created',
  starting: 'this node is starting',
  'running.alone': 'this node is running without peers',
  'running.joining': 'this node is joining a cluster',
  'running.member': 'this node is a cluster member',
  leaving: 'this node is leaving',
  left: 'this node has left',
  stopping: 'this node is stopping',
  stopped: 'this node is stopped',
  failed: 'this node has failed',
};

const memberText: Readonly<Record<MembershipEvent['type'], string>> = {
  Joined: 'joined',
  Updated: 'was updated',
  Suspect: 'is suspected to have failed',
  Dead: 'is dead',
  Left: 'left',
  Reaped: 'was removed from the member list',
};

function describe(event: ClusterEvent): string {
  switch (event.type) {
    case 'LeaderChanged':
      return event.leaderId === null
        ? `term ${event.term} has no leader`
        : `${event.leaderId} leads term ${event.term}`;
    case 'RoleChanged':
      return `this node is ${event.role} in term ${event.term}`;
    case 'RosterChanged':
      return `the voters are ${event.voters.join(', ')}`;
    case 'StorageReplaced':
      return `${event.nodeId} restarted with a wiped or replaced data directory, and is suspended from voting${event.isReadmitted ? ' until it has caught up' : ''}`;
    case 'StorageTakenIn':
      return `${event.nodeId} has caught up and is a voter again`;
    case 'StrangerHeard':
      return `ignoring ${event.nodeId}: log ID mismatch, it belongs to a different cluster`;
    case 'PartitionDetected':
    case 'PartitionHealed':
    case 'QuorumLost':
    case 'QuorumRegained':
      return `${event.type}; missing: ${event.missing.join(', ') || 'none'}`;
    case 'StoodDown':
      return `this node steps down: ${event.reason}`;
    case 'TakenOver':
      return `this node has taken over from ${event.nodeIds.join(', ')}`;
    case 'ReplicaRepaired':
      return `the ${event.part === 'log' ? 'Raft log' : 'data'} of this node's replica of ${event.database} is repaired`;
    case 'ReplicaCorrupt':
    case 'CopyDiffers':
    case 'LogFailed':
    case 'NameLost':
    case 'LeaveCutShort':
      return event.error.line;
    case 'PeerUp':
      return `${event.nodeId} is connected`;
    case 'PeerDown':
      return `${event.nodeId} is disconnected: ${event.reason}`;
    case 'MetadataChanged':
      return `${event.nodeId} ${event.value === null ? 'deleted' : 'set'} metadata key ${event.key}`;
    case 'LifecycleChanged':
      return lifecycleText[event.state];
    case 'FailoverStarted':
      return `the lease of ${event.nodeId} has expired: starting failover`;
    case 'FailoverStepped':
      return `failover of ${event.nodeId}: step ${event.step}`;
    case 'FailoverCompleted':
      return `failover of ${event.nodeId} completed: ${event.sessions} session slots moved, ${event.lost} of them lost their state, ${event.transactions} transactions resolved`;
    case 'SlotMoved':
      return `session slot ${event.slot} moved from ${event.from} to ${event.to}`;
    case 'RestartProgressed':
      return `rolling restart: ${event.step}${event.nodeId ? ` ${event.nodeId}` : ''}; ${event.left.length} nodes left`;
    case 'TransactionSettled':
      return `transaction ${event.transactionId} is ${event.outcome} at ${event.participant}`;
    case 'HotspotDetected':
      return `${event.nodeId} is a hotspot: ${Math.round(event.queriesPerSecond)} queries per second${event.keys[0] === undefined ? '' : `, most for ${event.keys[0].key}`}`;
    case 'HotspotCleared':
      return `${event.nodeId} is no longer a hotspot`;
    case 'HotKeyRelieved':
      return `mitigating hot key ${event.key} by ${event.by}`;
    case 'SessionMoved':
      return `sticky session ${event.sessionId} moved from ${event.nodeId} to ${event.to}`;
    case 'Overflow':
      return `${event.dropped} events were dropped`;
    case 'Joined':
    case 'Updated':
    case 'Suspect':
    case 'Dead':
    case 'Left':
    case 'Reaped':
      return `${event.node.id} ${memberText[event.type]}`;
  }
}
