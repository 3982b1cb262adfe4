import { tmpdir } from 'node:os';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { sqliteOn } from '../src/node/database.ts';
import { systemPorts } from '../src/node/system-ports.ts';
import { fakeableClock as clock } from './support/ports.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A database whose manager reports a pending agreement, and a write whose result depends on it. No file is opened. */
async function waitingWrite() {
  const database = sqliteOn({ ...systemPorts(null), clock }, { dir: `${tmpdir()}/never-opened` });
  const [state, abort] = [{ isPending: true, isAdmitted: false }, new AbortController()];
  database.rules.watchAgreement?.(() => state.isPending);
  const admission = { signal: abort.signal, catchUp: async () => {}, started: () => {} };
  expect(database.admitWrite('DELETE FROM t', [], 'node/a', admission)).toBeUndefined();
  void database
    .admitWrite('DELETE FROM t RETURNING a', [], 'node/a', admission)
    ?.then(() => (state.isAdmitted = true));
  await vi.advanceTimersByTimeAsync(1000);
  expect(state.isAdmitted).toBe(false);
  return { abort, database, state };
}

test.each<[string, (write: Awaited<ReturnType<typeof waitingWrite>>) => unknown]>([
  ['the version is raised', ({ database: { rules } }) => rules.raise(rules.newest)],
  ['a member is known to be older or down', ({ state }) => (state.isPending = false)],
  ['its caller cancels it', ({ abort }) => abort.abort()],
  ['a member has not started for 2 s', () => vi.advanceTimersByTimeAsync(1000)],
])('a write that returns rows waits for the newest command version until %s', async (_, end) => {
  const write = await waitingWrite();
  await end(write);
  await vi.advanceTimersByTimeAsync(50);
  expect(write.state.isAdmitted).toBe(true);
});
