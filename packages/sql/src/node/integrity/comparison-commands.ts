/**
 * The Raft log entries of a full comparison. They are not database commands: every release applies them without any effect on the data, and
 * with the same result. So they need no command version, and do not prevent a downgrade.
 */
import { packPlain, unpackPlain } from '@cluster/core/thread/support';
import { sqliteVersion } from '../sqlite/driver.ts';

export type ComparisonStep =
  | { readonly step: 'start' | 'continue' }
  /** `sum` is the leader's checksum after the step at Raft log index `index`. */
  | { readonly step: 'finish'; readonly index: number; readonly sum: number };

/** The progress of a replica. `index` is that of the last step. */
export type ComparisonStatus =
  | { readonly state: 'due' | 'compared' }
  | { readonly state: 'scanning' | 'scanned'; readonly index: number; readonly sum: number };

/**
 * The block number of a comparison is this plus the index of its last step. That is above the blocks of the Raft log. It is below the
 * manager's samples, or far above them once a restore has raised the index.
 */
export const firstComparisonBlock: number = 2 ** 43;

const commandBytesMax = 128;

export const encodeComparisonStep = (step: ComparisonStep): Uint8Array =>
  packPlain({ compareSqlite: sqliteVersion(), ...step });

/** Null for any other bytes, and for a step among replicas of another SQLite version. */
export function readComparisonStep(bytes: Uint8Array): ComparisonStep | null {
  const { compareSqlite, step, index, sum } = fieldsOf(bytes);
  if (compareSqlite !== sqliteVersion()) return null;
  if (step === 'start' || step === 'continue') return { step };
  return step === 'finish' && typeof index === 'number' && typeof sum === 'number'
    ? { step, index, sum }
    : null;
}

function fieldsOf(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return bytes.length > commandBytesMax ? {} : { ...(unpackPlain(bytes) as object) };
  } catch {
    return {};
  }
}
