// A program's own files in the data directory and in database directories.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { fileDisk } from '@cluster/core/node';
import { toPromise } from '@cluster/core/support';
import { openLogFolder } from '@cluster/raft/node/support';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { checkDatabaseDirectories } from '../../src/node/database-directories.ts';
import { planRecovery } from '../../src/node/recovery-plan.ts';
import {
  CatalogueFile,
  catalogueSeed,
  readCatalogueFile,
} from '../../src/replication/catalogue/catalogue-file.ts';
import { type Catalogue, countedRecord } from '../../src/replication/catalogue/catalogue.ts';

let root = '';
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'own-files-'))));
afterEach(() => rmSync(root, { recursive: true }));

const none: Catalogue = { count: null, shards: [] };
const listed = { count: null, shards: [{ group: 3, name: 'acme' }], retired: [] };
const openLogs = (name: string) => openLogFolder({ dataDir: join(root, name), nodeId: 'n1' });
const open = (declared: Catalogue) =>
  CatalogueFile.open(
    { disk: fileDisk(root), openLogs, release: async () => undefined },
    declared,
    silentLogger,
  );

function write(name: string, text: string): void {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text);
}

const read = (name: string): string => readFileSync(join(root, name), 'latin1');
const files = (): Record<string, string> =>
  Object.fromEntries(
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter((name) => statSync(join(root, name)).isFile())
      .map((name) => [name, read(name)]),
  );

/** @returns a function that closes the log. */
async function writeLog(name: string, group: number, command: Uint8Array): Promise<() => Promise<void>> {
  const { ports, close } = await openLogs(name);
  const entries = [{ index: 1, term: 1, kind: 'command', session: null, command } as const];
  await toPromise((done) => ports.storage.recover(group, done));
  await toPromise<void>((done) =>
    ports.storage.write(group, { hardState: null, base: null, truncateAfter: null, entries }, done),
  );
  return close;
}

test.each([
  ['shards.json', '[{"name":"acme"}]'],
  ['shards.json', 'not JSON'],
  ['shards.json', ''],
  ['shards.json/1', 'in a directory'],
  ['shards.json.new', 'a draft'],
])('%s with %j is kept, with and without shards', async (name, text) => {
  write(name, text);
  await open(none);
  expect(files()).toEqual({ [name]: text });
  const file = await open(listed);
  file.store(listed);
  await file.written;
  expect(read(name)).toBe(text);
  expect(await readCatalogueFile(fileDisk(root))).toEqual({ catalogue: listed, isConfirmed: true });
});

test('the catalogue leaves the name shards.json free, and reads what 0.8 has stored there', async () => {
  const file = await open(listed);
  expect(Object.keys(files())).toEqual(['_cluster.shards']);
  write('shards.json', '[]');
  file.store(listed);
  await file.written;
  expect(read('shards.json')).toBe('[]');
  const later = { catalogue: { ...listed, shards: [{ group: 3, name: 'apex' }] }, isConfirmed: true };
  write('shards.json', JSON.stringify(later));
  expect(await readCatalogueFile(fileDisk(root))).toEqual(later);
  write('wal/1', '');
  await open(later.catalogue);
  rmSync(join(root, 'shards.json'));
  expect(await readCatalogueFile(fileDisk(root))).toEqual(later);
});

test('a catalogue that 0.10 has stored under both names stays current under both', async () => {
  for (const name of ['_cluster.shards', 'shards.json'])
    write(name, JSON.stringify({ catalogue: listed, isConfirmed: false }));
  const file = await open(listed);
  file.store(listed);
  await file.written;
  expect(await readCatalogueFile(fileDisk(root))).toEqual({ catalogue: listed, isConfirmed: true });
});

test('counted shards with a corrupt catalogue are not taken for an array', async () => {
  await (
    await writeLog('shards', 3, Buffer.from('entry'))
  )();
  write('_cluster.shards', '{"catal');
  expect((await open(countedRecord(2))).confirmed).toBeNull();
});

test('the catalogue survives a program that overwrites shards.json, also for a recovery', async () => {
  const file = await open(countedRecord(2));
  file.store(countedRecord(2));
  await file.written;
  write('shards.json', '[]');
  expect((await planRecovery([root])).seeds).toEqual([catalogueSeed(countedRecord(2))]);
  write('wal/1', '');
  expect((await open(countedRecord(2))).confirmed).toEqual(countedRecord(2));
});

test.each(['catalogue', 'shards'])(
  'a running Raft log in %s is kept by a node without shards',
  async (name) => {
    const close = await writeLog(name, 1, Buffer.from('{"catalogue":{"name":"spring"}}'));
    const before = files();
    expect((await open(none)).unlisted).toEqual([]);
    expect(files()).toEqual(before);
    await close();
    expect((await open(none)).unlisted).toEqual([]);
    expect(readdirSync(join(root, name, 'wal'))).not.toEqual([]);
  },
);

test('a recovery does not open a Raft log in catalogue', async () => {
  const close = await writeLog('catalogue', 1, Buffer.from('spring'));
  expect((await planRecovery([root])).seeds).toEqual([]);
  await close();
});

test('only a seed is imported and deleted', async () => {
  const { commands, folder, groupId } = catalogueSeed(countedRecord(2));
  const command = commands[0] as Uint8Array;
  await (
    await writeLog(folder, 0, command)
  )();
  await open(none);
  expect(await readCatalogueFile(fileDisk(root))).toBeNull();
  expect(readdirSync(join(root, folder, 'wal'))).not.toEqual([]);

  await (
    await writeLog(folder, groupId, command)
  )();
  write('wal/1', '');
  write('shards.json', '[]');
  expect((await open(countedRecord(2))).confirmed).toEqual(countedRecord(2));
  expect(readdirSync(join(root, folder, 'wal'))).toEqual([]);
  expect(read('shards.json')).toBe('[]');
});

const check = (dirs: Record<number, string>, dataDir = 'data') => {
  mkdirSync(join(root, dataDir), { recursive: true });
  const logDirs = Object.entries(dirs).map(
    ([group, dir]) => [Number(group), join(root, dir, 'log')] as const,
  );
  return checkDatabaseDirectories(join(root, dataDir), new Map(logDirs), silentLogger);
};

test.each(['[{"name":"acme"}]', '{"group":4,"name":"admins"}', '{"a":1}\n{"a":2}'])(
  'a group.json with %j is kept, and its directory is still bound',
  async (text) => {
    write('acme/group.json', text);
    const directories = await check({ 3: 'acme' });
    await directories.claim([]);
    await directories.unclaim(() => true);
    await check({ 3: 'acme' });
    expect(read('acme/group.json')).toBe(text);
    await expect(check({ 4: 'acme' }, 'other')).rejects.toMatchObject({ code: 'MANAGER_DATA_FOREIGN' });
  },
);

test('a marker of 0.8 survives a program that overwrites it', async () => {
  write('acme/group.json', '{"group":3}');
  await (await check({ 3: 'acme' })).claim([]);
  write('acme/group.json', '[]');
  await expect(check({ 4: 'acme' }, 'other')).rejects.toMatchObject({ code: 'MANAGER_DATA_FOREIGN' });
});

test('a node leaves the name group.json free', async () => {
  write('main/rows', '');
  await (await check({ 0: 'main' })).claim([]);
  expect(readdirSync(join(root, 'main'))).toEqual(['_cluster.group', 'rows']);
  await expect(check({ 3: 'main' }, 'other')).rejects.toMatchObject({ code: 'MANAGER_DATA_FOREIGN' });
});

test.each(['group.json', '_cluster.group'])(
  'a corrupt %s is refused in a directory that has moved',
  async (name) => {
    await (await check({ 3: 'acme' })).claim([]);
    write(`apex/${name}`, '{"gro');
    await expect(check({ 3: 'apex' })).rejects.toMatchObject({ code: 'MANAGER_DATA_UNREADABLE' });
  },
);
