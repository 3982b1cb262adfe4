// What the manager needs to compare idle replicas, and to replace one that another program has changed.
import { cpSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { balance, flip, runElsewhere, type StoredReplica, storedReplicas } from './support/stored-replica.ts';

const { replicaIn, withAccount } = storedReplicas();

/** The checksums of one pass over all rows. */
async function pass({ database }: StoredReplica): Promise<number[]> {
  const checksums: number[] = [];
  const seen = new Set<string>();
  for (let cursor = ''; !seen.has(cursor);) {
    seen.add(cursor);
    const sample = await database.checksums.sample?.(cursor);
    if (!sample) throw new Error('there is no sample');
    checksums.push(sample.checksum);
    cursor = sample.next;
  }
  return checksums;
}

it('samples are equal on equal replicas, and reach the last row of a large table', async () => {
  const replicas = [await withAccount('a'), await withAccount('b')] as const;
  for (const replica of replicas)
    await replica.write(
      'CREATE TABLE t (a); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 6000) INSERT INTO t SELECT i FROM n',
    );
  const right = await pass(replicas[0]);
  expect(await pass(replicas[1])).toEqual(right);
  await replicas[1].write('UPDATE t SET a = 0 WHERE a = 6000');
  expect((await pass(replicas[1])).slice(0, 2).map((checksum, at) => checksum === right[at])).toEqual([
    true,
    false,
  ]);
  expect(await replicas[0].database.checksums.sample?.('not a cursor')).toBeNull();
});

it('a crashed replica is unverified only if sqlite3 has opened it, also after a restart, until it is accepted', async () => {
  const original = await withAccount('original');
  await original.database.released();
  await original.write('CREATE TABLE later (a)');
  const crashed = (name: string): StoredReplica => {
    const replica = replicaIn(name);
    cpSync(dirname(original.path), dirname(replica.path), {
      recursive: true,
      filter: (path) => !/lock|-shm/.test(path),
    });
    return replica;
  };
  const [untouched, opened] = [crashed('untouched'), crashed('opened')];
  flip(opened.path, 'balance=1000');
  runElsewhere(opened.path, balance);
  const isUnverified = async (replica: StoredReplica): Promise<boolean | undefined> => {
    await replica.database.released();
    await replica.restore();
    return replica.database.checksums.isUnverified?.();
  };
  expect([await isUnverified(untouched), await isUnverified(opened), await isUnverified(opened)]).toEqual([
    false,
    true,
    true,
  ]);
  opened.database.checksums.accept?.();
  expect(await isUnverified(opened)).toBe(false);
});
