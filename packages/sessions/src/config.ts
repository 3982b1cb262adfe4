/** Settings of sessions: how many a node serves, and for how long. */
import * as z from 'zod';

/** The schema of the settings. */
export const sessionsConfigSchema = z.strictObject({
  max: z
    .number()
    .int()
    .min(1)
    .max(10_000_000)
    .default(250_000)
    .describe('Sessions that may be open at this node. Calls that would open more are refused.'),
  bytesMax: z
    .number()
    .int()
    .min(1_000_000)
    .max(64 * 1024 ** 3)
    .default(512 * 1024 * 1024)
    .describe('Bytes of all sessions and copies at this node. Beyond it, it opens no further sessions.')
    .meta({ unit: 'bytes' }),
  idleMs: z
    .number()
    .min(60_000)
    .max(604_800_000)
    .default(3_600_000)
    .describe('How long a session stays open without a request.')
    .meta({ unit: 'ms' }),
  followCallers: z
    .boolean()
    .optional()
    .describe('Moves sessions to the datacenter from which they are called most. Default: true.'),
  copyAt: z
    .enum(['home', 'elsewhere'])
    .optional()
    .describe(
      'Whether the copy of such a session is in that datacenter. Default: only if it was beside its owner before.',
    )
    .meta({ advice: '`home`: calls stay in the datacenter. `elsewhere`: sessions survive its loss.' }),
});

/** The settings with their defaults. */
export type SessionsConfig = z.output<typeof sessionsConfigSchema>;
