import { systemClock } from '@cluster/core/node';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { checkDatabases } from '../../src/replication/databases.ts';
import { namedByGroup, namedByPosition } from '../../src/operations/restart/positional-names.ts';

const reportOf = (...names: string[]) => ({
  life: null,
  transactions: 0,
  oldestTransactionMs: 0,
  groups: names.map((name, at) => ({
    name,
    isLeader: false,
    isDurable: true,
    commitIndex: at,
    appliedIndex: at,
    voters: [],
    isChanging: false,
  })),
});

test('a restart report for or from 0.7 numbers the shards in the order of the setting', () => {
  const shards = [9, 4, 3].map((group) => ({ group, name: `s${group}`, database: new KvDatabase() }));
  const databases = checkDatabases({ database: new KvDatabase(), shards }, systemClock);
  const [current, older] = [
    reportOf('data', 'shard 3', 'shard 4', 'shard 9'),
    reportOf('data', 'shard 3', 'shard 2', 'shard 1'),
  ];
  expect(namedByPosition(current, databases)).toEqual(older);
  expect(namedByGroup(older, databases)).toEqual(current);
});
