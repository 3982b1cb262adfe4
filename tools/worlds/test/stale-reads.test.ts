import { LeaderContact } from '@cluster/manager/internal';
import { afterEach, expect, test, vi } from 'vitest';
import { OwnRun } from '../src/lab/own.ts';
import { staleInvariant, staleReads } from '../src/manager/stale-reads.ts';

afterEach(() => void vi.restoreAllMocks());

/** Runs the seeds up to the first that breaks an invariant, and returns that invariant. */
async function brokenBy(last: number): Promise<string | null> {
  for (let seed = 1; seed <= last; seed++) {
    const run = new OwnRun({ world: staleReads.name, seed, faults: true }, staleReads, { trace: false });
    await run.ended;
    if (run.failure !== null) return run.failure.invariant;
  }
  return null;
}

test('stale reads keep their bound after a pause, and idle groups serve them', async () => {
  expect(await brokenBy(2)).toBeNull();
}, 120_000);

test('a planted bug is found: staleness counts from the loss of the leader, not from the last contact', async () => {
  vi.spyOn(LeaderContact.prototype, 'silenceMs').mockReturnValue(0);
  expect(await brokenBy(10)).toBe(staleInvariant);
}, 120_000);
