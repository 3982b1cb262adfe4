/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { sessionsConfigSchema } from '../config.ts';

type SessionsConfigInputValues = z.input<typeof sessionsConfigSchema>;

export type SessionsConfigInput = {
  /** Maximum open sessions on this node. Calls that would open more are rejected. Default `250000`, 1 to 10000000. */
  max?: SessionsConfigInputValues['max'];
  /** Memory limit for sessions and backup replicas on this node. Above it, the node opens no new sessions. Default `536870912` bytes, 1000000 to 68719476736. */
  bytesMax?: SessionsConfigInputValues['bytesMax'];
  /** Idle timeout: a session without requests for this long is closed. Default `3600000` ms, 60000 to 604800000. */
  idleMs?: SessionsConfigInputValues['idleMs'];
  /** Migrates sessions to the datacenter that calls them most. Default: true. */
  followCallers?: SessionsConfigInputValues['followCallers'];
  /** Where the backup replica of a migrated session goes. Default: to the same datacenter only if it shared the owner's before. `home`: calls stay within the datacenter. `elsewhere`: sessions survive the loss of the datacenter. */
  backupPlacement?: SessionsConfigInputValues['backupPlacement'];
};
