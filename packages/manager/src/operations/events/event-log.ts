/** Logs cluster events, so that a node's log output shows its history: a start, a leader change, a failover. */
import type { Logger, LogLevel } from '@cluster/core';
import type { ClusterEvent } from '../../base/types.ts';
import { eventText } from './event-text.ts';

/** The remaining events, membership changes and errors, are logged by the packages that detect them. */
const levels: Readonly<Partial<Record<ClusterEvent['type'], LogLevel>>> = {
  ReplicaCorrupt: 'error',
  // At the default level too, so that the error does not stand alone.
  ReplicaRepaired: 'warn',
  LifecycleChanged: 'info',
  LeaderChanged: 'info',
  RosterChanged: 'info',
  FailoverStarted: 'info',
  FailoverCompleted: 'info',
  RestartProgressed: 'info',
  RoleChanged: 'debug',
  PeerUp: 'debug',
  PeerDown: 'debug',
  MetadataChanged: 'debug',
  FailoverStepped: 'debug',
  SlotMoved: 'debug',
  TransactionSettled: 'debug',
  HotspotDetected: 'debug',
  HotspotCleared: 'debug',
  HotKeyRelieved: 'debug',
  SessionMoved: 'debug',
};

/** The logger adds the time, the message contains the error, and metadata values are only for the application. */
const unlogged: ReadonlySet<string> = new Set(['type', 'at', 'value', 'error']);

/** Logs each event, except a configuration change that leaves the voters as they were. */
export function eventLogger(logger: Logger): (event: ClusterEvent) => void {
  let voters = '';
  return (event) => {
    const before = voters;
    if (event.type === 'RosterChanged') voters = event.voters.toSorted().join();
    if (event.type !== 'RosterChanged' || voters !== before) logEvent(logger, event);
  };
}

export function logEvent(logger: Logger, event: ClusterEvent): void {
  const level = levels[event.type];
  if (level === undefined) return;
  const fields = Object.entries(event).filter(([name]) => !unlogged.has(name));
  logger.log(level, eventText(event), { event: event.type, ...Object.fromEntries(fields) });
}
