/** Reads the lists of a replica or a snapshot from outside its node, whichever database it is. No time passes, and no file changes. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPlain } from '@cluster/core';
import { DatabaseFile } from '@cluster/sql/internal';
import type { Holder } from '@cluster/transactions';
import type { Deployment } from './deployment.ts';
import { type Contents, decodeContents, ListDatabase, type Lists } from './list-database.ts';
import type { Machine } from './machine.ts';
import { copyDatabases, shardFile, shardName } from './node-process.ts';

type Data = Pick<Contents, 'holder' | 'lists'>;

function sqliteContents(directory: string): Data {
  const path = join(directory, 'data.db');
  const lists: Lists = {};
  if (!existsSync(path)) return { lists, holder: null };
  const file = new DatabaseFile(path);
  const rowsOf = (table: string): readonly (readonly unknown[])[] =>
    file.scalar(`SELECT count(*) FROM sqlite_schema WHERE name = '${table}'`) === 0n
      ? []
      : file.prepare(`SELECT * FROM ${table}`).all();
  try {
    for (const [key, element] of rowsOf('lists'))
      lists[String(key)] = [...(lists[String(key)] ?? []), String(element)];
    const holder = rowsOf('_cluster_holder')[0]?.find((value) => value instanceof Uint8Array);
    return { lists, holder: holder === undefined ? null : (unpackPlain(holder) as Holder) };
  } finally {
    file.close();
  }
}

/** What a machine's replica of a counted shard has applied. It is empty if there is none. */
export function listsAt(deployment: Deployment, machine: Machine, group: number): Readonly<Lists> {
  if (machine.disk.names.get(shardFile(group)) === undefined) return {};
  const database = machine.process?.databases.get(group);
  if (database instanceof ListDatabase) return database.lists;
  const copy = deployment.newDirectory();
  copyDatabases(join(machine.databaseDirectory ?? '', shardName(group)), copy);
  return sqliteContents(copy).lists;
}

export function snapshotContents(deployment: Deployment, bytes: Uint8Array): Data & Partial<Contents> {
  if (deployment.mix.database === 'lists') return decodeContents(bytes);
  const directory = deployment.newDirectory();
  mkdirSync(directory);
  writeFileSync(join(directory, 'data.db'), bytes);
  return sqliteContents(directory);
}
