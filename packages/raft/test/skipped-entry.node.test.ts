/** `recoverLogs()` with an entry to skip. */
import { cpSync, readdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { type RecoverOptions, recoverLogs, startRaft } from '../src/node.ts';
import { Ledger, text } from './support/ledger.ts';
import { directory } from './support/node-fixtures.ts';

const owner = { nodeId: 'a', voters: ['a'] };

async function start(dataDir: string, stateMachine: Ledger) {
  const raft = await startRaft(
    { ...owner, dataDir },
    { channel: { send() {}, onMessage() {} }, stateMachine },
  );
  onTestFinished(() => raft.stop());
  return raft;
}

/** A log in which the bad command is retried once. */
async function withBadEntry() {
  const [dir, ledger] = [directory(), new Ledger()];
  const raft = await start(dir, ledger);
  const session = { clientId: await raft.openSession(), sequence: 1 };
  await raft.propose(text('before'));
  const { index } = await raft.propose(text('bad'), { session });
  await raft.propose(text('bad'), { session });
  await raft.propose(text('after'));
  await raft.stop();
  return { dir, ledger, session, skipEntry: { groupId: 0, index } };
}

async function recovered(dirs: readonly string[], options: Partial<RecoverOptions>) {
  const [dataDir, ledger] = [directory(), new Ledger()];
  const [place] = await recoverLogs(dirs, { ...owner, dataDir, ...options });
  const raft = await start(dataDir, ledger);
  await raft.barrier();
  return { place, ledger, raft };
}

it('empties the command, and applies none of its retries', async () => {
  const { dir, session, skipEntry } = await withBadEntry();
  const { ledger, place, raft } = await recovered([dir], { skipEntry });
  await raft.propose(text('bad'), { session });
  expect(ledger.lines).toEqual(['before', '', 'after']);
  expect(place?.skip).toEqual({ index: skipEntry.index, appliedIn: [], unchecked: [dir] });
});

it('skips another entry of a recovered log that has not started', async () => {
  const [{ dir, skipEntry }, dataDir] = [await withBadEntry(), directory()];
  await recoverLogs([dir], { ...owner, dataDir, skipEntry });
  const { ledger } = await recovered([dataDir], { skipEntry: { groupId: 0, index: skipEntry.index + 2 } });
  expect(ledger.lines).toEqual(['before', '', '']);
});

it('recovers from the directory that has applied the entry', async () => {
  const [{ dir, ledger: applied, skipEntry }, behind] = [await withBadEntry(), directory()];
  cpSync(dir, behind, { recursive: true });
  const { ledger, place } = await recovered([behind, dir], {
    skipEntry,
    openStateMachine: async (one) => ({
      stateMachine: one === dir ? applied : new Ledger(),
      close: async () => undefined,
    }),
  });
  expect(place).toMatchObject({ best: { dataDir: dir }, skip: { appliedIn: [dir], unchecked: [] } });
  expect(ledger.lines).toEqual(['before', 'bad', 'after']);
});

it('refuses an entry that is not a command of a recovered group, and writes nothing', async () => {
  const [{ dir, skipEntry }, dataDir] = [await withBadEntry(), directory()];
  for (const wrong of [{ index: 1 }, { index: 1000 }, { groupId: 3 }])
    await expect(
      recoverLogs([dir], { ...owner, dataDir, skipEntry: { ...skipEntry, ...wrong } }),
    ).rejects.toMatchObject({ code: 'RAFT_ARGUMENT_INVALID' });
  expect(readdirSync(dataDir)).toEqual([]);
});
