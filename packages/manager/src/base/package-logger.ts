/** The logger that the manager gives to Raft, the transport and the balancer. */
import type { Logger } from '@cluster/core';

/** The manager logs these as events of its own: see `events/event-log.ts`. */
const managerEvents: ReadonlySet<unknown> = new Set([
  'LeaderChanged',
  'RoleChanged',
  'MembersChanged',
  'PeerUp',
  'PeerDown',
  'HotspotDetected',
  'HotspotCleared',
]);

/** Drops the lines that would appear twice. Those of the other Raft groups, which follow the main group, become debug output. */
export const packageLogger = (logger: Logger): Logger => ({
  log: (level, message, fields) => {
    if (!managerEvents.has(fields?.['event'])) logger.log(level, message, fields);
    else if ((fields?.['group'] ?? 0) !== 0) logger.log('debug', message, fields);
  },
});
