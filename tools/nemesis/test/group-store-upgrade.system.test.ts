/** Release 0.7 and the current version take turns on one directory, in which a Raft group is deleted and returns. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle, historyHas, packagesOf } from '@cluster/programs';
import * as current from '@cluster/raft/node';
import { expect, it, onTestFinished } from 'vitest';
import { type Release, releases } from './released.ts';

const { commit } = releases.find(({ version }) => version === '0.7') as Release;
const ignore = (): void => undefined;
const ports = {
  channel: { send: ignore, onMessage: ignore },
  stateMachine: { apply: ignore, snapshot: () => new Uint8Array(0), restore: ignore },
};

it('a deleted group returns with only its own files after an upgrade and a downgrade', async ({ skip }) => {
  skip(!(await historyHas(commit)), `the git history does not have ${commit}`);
  const directory = mkdtempSync(join(tmpdir(), 'group-upgrade-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const programs = { raft: join(await packagesOf(commit, directory), 'raft/src/node.ts') };
  const { raft } = await bundle({ programs, outdir: join(directory, 'released') });
  const old: typeof current = await import(/* @vite-ignore */ pathToFileURL(raft).href);
  const options = { nodeId: 'a', dataDir: join(directory, 'data') };
  let store = await old.openGroupStore(options);
  onTestFinished(() => store.stop());
  const switchTo = async ({ openGroupStore }: typeof current): Promise<void> => {
    await store.stop();
    store = await openGroupStore(options);
  };
  const start = (voters: string[]): Promise<unknown> =>
    store.start({ nodeId: 'a', groupId: 1, voters }, ports);
  const create = (name: string): void => {
    mkdirSync(store.directoryOf(1), { recursive: true });
    writeFileSync(join(store.directoryOf(1), name), '');
  };

  await start(['a']);
  // The second deletion follows a downgrade, and is interrupted.
  for (const leftovers of [[], ['leftover']]) {
    await store.delete(1);
    leftovers.forEach(create);
    await switchTo(current);
    create('new');
    await start([]);
    await switchTo(old);
    await start([]);
    expect(readdirSync(store.directoryOf(1))).toEqual(['new']);
  }
  await switchTo(current);
  await store.delete(1);
  await switchTo(old);
  expect(await store.list()).toEqual([{ groupId: 1, state: 'deleted' }]);
  await expect(start(['a'])).rejects.toMatchObject({ code: 'RAFT_GROUP_DELETED' });
});
