import { expect, it, vi } from 'vitest';
import { DiskSpace } from '../src/node/apply/disk-space.ts';
import { type StoredReplica, storedReplicas } from './support/stored-replica.ts';

const { replicaIn } = storedReplicas();
const contents = `SELECT (SELECT group_concat(rowid || ':' || a) FROM plain), (SELECT group_concat(rowid || ':' || a) FROM indexed),
  (SELECT group_concat(rowid) FROM words WHERE words MATCH 'b'), (SELECT seq FROM sqlite_sequence)`;

async function withGaps(name: string): Promise<StoredReplica> {
  const replica = replicaIn(name);
  await replica.restore();
  await replica.write(`CREATE TABLE plain (a); CREATE TABLE indexed (a); CREATE INDEX i ON indexed (date(a));
    CREATE VIRTUAL TABLE words USING fts5(a); CREATE TABLE ids (id INTEGER PRIMARY KEY AUTOINCREMENT);
    INSERT INTO plain VALUES ('a'), ('b'), ('c'); INSERT INTO indexed SELECT a FROM plain; INSERT INTO words SELECT a FROM plain;
    INSERT INTO ids VALUES (7); DELETE FROM ids; DELETE FROM plain WHERE a = 'a'; DELETE FROM indexed WHERE a = 'a'`);
  return replica;
}

it('a replica that runs VACUUM again after a crash, or installs a snapshot instead, has the same rowids', async () => {
  const [once, twice] = [await withGaps('once'), await withGaps('twice')];
  const before = await once.rows(contents);
  for (const replica of [once, twice, twice]) await replica.write('VACUUM');
  const after = await once.rows(contents);
  expect(after).not.toEqual(before);
  expect(await twice.rows(contents)).toEqual(after);
  const installed = replicaIn('installed');
  await installed.restore();
  await installed.install(once.index, await once.take());
  expect(await installed.rows(contents)).toEqual(after);
});

it('VACUUM is refused if the disk is too small', async () => {
  const { database } = await withGaps('small');
  await database.admitWrite('VACUUM');
  const free = vi.spyOn(DiskSpace.prototype, 'freeBytes', 'get').mockReturnValue(20e6);
  await expect(database.admitWrite('VACUUM')).rejects.toMatchObject({ code: 'SQL_DISK_FULL' });
  free.mockRestore();
});
