import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { sqlite } from '@cluster/sql';

/** A database whose manager reports a pending agreement, and a write that waits for it. No file is opened. */
async function waitingWrite() {
  const database = sqlite({ dir: `${tmpdir()}/never-opened`, worker: null });
  const [state, abort] = [{ isPending: true, polls: 0, isAdmitted: false }, new AbortController()];
  database.rules.watchAgreement?.(() => (state.polls++, state.isPending));
  const admission = { signal: abort.signal, isIdempotent: true, catchUp: async () => {}, started: () => {} };
  const admitted = Promise.resolve(database.admitWrite('DELETE FROM t', [], 'node/a', admission)).then(
    () => (state.isAdmitted = true),
  );
  while (state.polls < 3 && !state.isAdmitted) await sleep(10);
  expect(state.isAdmitted).toBe(false);
  return { abort, admitted, database, state };
}

test('an idempotent write waits while the command version is pending', async () => {
  const { admitted, database } = await waitingWrite();
  database.rules.raise(database.rules.newest);
  await admitted;
  await expect(database.encodeIdempotentWrite('DELETE FROM t', [], 'k')).resolves.toBeInstanceOf(Uint8Array);
});

test('it is rejected once a member is known to be older or down', async () => {
  const { admitted, database, state } = await waitingWrite();
  state.isPending = false;
  await admitted;
  await expect(database.encodeIdempotentWrite('DELETE FROM t', [], 'k')).rejects.toMatchObject({
    code: 'SQL_NODES_OUTDATED',
  });
});

test('its wait ends with its caller', async () => {
  const { abort, admitted } = await waitingWrite();
  abort.abort();
  await expect(admitted).resolves.toBe(true);
});
