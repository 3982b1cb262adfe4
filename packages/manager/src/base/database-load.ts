import { askUser, type Logger } from '@cluster/core';
import type { Database } from '@cluster/transactions';

/** The load that a database reports. Undefined if it reports none, or fails to. */
export const loadOf = (
  database: Database | null,
  logger?: Logger,
): ReturnType<NonNullable<Database['load']>> | undefined =>
  database !== null && 'load' in database
    ? askUser(logger, 'database.load()', () => database.load?.())
    : undefined;
