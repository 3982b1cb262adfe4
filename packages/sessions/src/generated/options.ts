/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { sessionsConfigSchema } from '../config.ts';

type SessionsConfigInputValues = z.input<typeof sessionsConfigSchema>;

export type SessionsConfigInput = {
  /** Sessions that may be open at this node. Calls that would open more are refused. Default `250000`, 1 to 10000000. */
  max?: SessionsConfigInputValues['max'];
  /** Bytes of all sessions and copies at this node. Beyond it, it opens no further sessions. Default `536870912` bytes, 1000000 to 68719476736. */
  bytesMax?: SessionsConfigInputValues['bytesMax'];
  /** How long a session stays open without a request. Default `3600000` ms, 60000 to 604800000. */
  idleMs?: SessionsConfigInputValues['idleMs'];
  /** Moves sessions to the datacenter from which they are called most. Default: true. */
  followCallers?: SessionsConfigInputValues['followCallers'];
  /** Whether the copy of such a session is in that datacenter. Default: only if it was beside its owner before. `home`: calls stay in the datacenter. `elsewhere`: sessions survive its loss. */
  copyAt?: SessionsConfigInputValues['copyAt'];
};
