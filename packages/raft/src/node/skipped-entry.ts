/** Finds out which stopped replicas have applied an entry that is to be skipped. They may have acknowledged it, and later writes. */
import { toPromise } from '@cluster/core/support';
import type { AppliedState } from '../snapshots/executor.ts';
import type { StateMachine } from '../ports.ts';
import { type LogPlace, withBestLog } from './surviving-logs.ts';

/** What a recovery has done about `skipEntry`. */
export interface SkippedEntry {
  readonly index: number;
  /** The data directories that have applied it. If there is one, the group is recovered from there, and nothing is skipped. */
  readonly appliedIn: readonly string[];
  /** Those whose state machine could not be opened, and may have applied it. */
  readonly unchecked: readonly string[];
}

type Open = (
  dataDir: string,
) => Promise<{ readonly stateMachine: StateMachine; close(): Promise<void> }> | undefined;

export async function inspectEntry(
  dataDirs: readonly string[],
  place: LogPlace,
  index: number,
  open: Open,
): Promise<SkippedEntry> {
  const [appliedIn, unchecked]: [string[], string[]] = [[], []];
  for (const dataDir of dataDirs)
    await withBestLog([dataDir], place, async ({ base }) => {
      const applied =
        base.index >= index ? base.index : await appliedIndexIn(dataDir, open).catch(() => null);
      if (applied === null) unchecked.push(dataDir);
      else if (applied >= index) appliedIn.push(dataDir);
    });
  return { index, appliedIn, unchecked };
}

async function appliedIndexIn(dataDir: string, open: Open): Promise<number | null> {
  const opened = await open(dataDir);
  if (opened === undefined) return null;
  try {
    let isCorrupt = false;
    opened.stateMachine.onCorruption?.(() => (isCorrupt = true));
    const { appliedIndex } = await toPromise<AppliedState>((done) => opened.stateMachine.restore(done));
    return isCorrupt ? null : appliedIndex;
  } finally {
    await opened.close();
  }
}
