/** Session settings: capacity per node, idle timeout and placement. */
import * as z from 'zod';

/** The schema of the settings. */
export const sessionsConfigSchema = z.strictObject({
  max: z
    .number()
    .int()
    .min(1)
    .max(10_000_000)
    .default(250_000)
    .describe('Maximum open sessions on this node. Calls that would open more are rejected.'),
  bytesMax: z
    .number()
    .int()
    .min(1_000_000)
    .max(64 * 1024 ** 3)
    .default(512 * 1024 * 1024)
    .describe(
      'Memory limit for sessions and backup replicas on this node. Above it, the node opens no new sessions.',
    )
    .meta({ unit: 'bytes' }),
  idleMs: z
    .number()
    .min(60_000)
    .max(604_800_000)
    .default(3_600_000)
    .describe('Idle timeout: a session without requests for this long is closed.')
    .meta({ unit: 'ms' }),
  followCallers: z
    .boolean()
    .optional()
    .describe('Migrates sessions to the datacenter that calls them most. Default: true.'),
  backupPlacement: z
    .enum(['home', 'elsewhere'])
    .optional()
    .describe(
      "Where the backup replica of a migrated session goes. Default: to the same datacenter only if it shared the owner's before.",
    )
    .meta({
      advice:
        '`home`: calls stay within the datacenter. `elsewhere`: sessions survive the loss of the datacenter.',
    }),
});

/** The settings with their defaults. */
export type SessionsConfig = z.output<typeof sessionsConfigSchema>;
