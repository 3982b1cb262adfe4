/** What happens in a cluster, as a line for people. */
import { printable } from '@cluster/core';
import type { ClusterEvent } from '../types.ts';

/** On one line, and nothing in it is obeyed by a terminal: members name their keys and themselves. */
export const eventText = (event: ClusterEvent): string => printable(describe(event));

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
      return `${event.nodeId} has come back with another storage, and has no vote${event.isTakenIn ? ' until it has caught up' : ''}`;
    case 'StorageTakenIn':
      return `${event.nodeId} has caught up, and has its vote again`;
    case 'StrangerHeard':
      return `${event.nodeId} has another log, and is not believed`;
    case 'PartitionDetected':
    case 'PartitionHealed':
    case 'QuorumLost':
    case 'QuorumRegained':
      return `${event.type}; missing: ${event.missing.join(', ') || 'nobody'}`;
    case 'StoodDown':
      return `this node stands down: ${event.reason}`;
    case 'TakenOver':
      return `this node has taken over from ${event.nodeIds.join(', ')}`;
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
      return `${event.nodeId} ${event.value === null ? 'has deleted' : 'says'} ${event.key}`;
    case 'LifecycleChanged':
      return `this node is ${event.state}`;
    case 'FailoverStarted':
      return `the lease of ${event.nodeId} has ended; others take over what it owned`;
    case 'FailoverStepped':
      return `the failover of ${event.nodeId} comes to its ${event.step}`;
    case 'FailoverCompleted':
      return `the failover of ${event.nodeId} is done: ${event.sessions} slots of sessions moved, ${event.lost} of them lost their state; ${event.transactions} transactions finished`;
    case 'SlotMoved':
      return `slot ${event.slot} of the sessions moved from ${event.from} to ${event.to}`;
    case 'RestartProgressed':
      return `rolling restart: ${event.step} ${event.nodeId ?? ''}; ${event.left.length} nodes left`;
    case 'TransactionSettled':
      return `transaction ${event.transactionId} is ${event.outcome} at ${event.participant}`;
    case 'HotspotDetected':
      return `${event.nodeId} is a hot spot: ${Math.round(event.queriesPerSecond)} queries a second${event.keys[0] === undefined ? '' : `, most for ${event.keys[0].key}`}`;
    case 'HotspotCleared':
      return `${event.nodeId} is no hot spot any more`;
    case 'HotKeyRelieved':
      return `the hot key ${event.key} is relieved by ${event.by}`;
    case 'SessionMoved':
      return `the queries of session ${event.sessionId} go to ${event.to} instead of ${event.nodeId}`;
    case 'Overflow':
      return `${event.dropped} events were missed`;
    case 'Joined':
    case 'Updated':
    case 'Suspect':
    case 'Dead':
    case 'Left':
    case 'Reaped':
      return `${event.node.id} is ${event.type}`;
  }
}
