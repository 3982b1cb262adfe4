import { failure } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { BankCluster } from './bank.ts';

it('a node that loses its replica does not acknowledge a commit that it has not applied', () => {
  const cluster = new BankCluster();
  const engine = cluster.engine('left');
  const key = { id: cluster.coordinator.begin(10_000), participant: 'left' };
  cluster.banks.left.finish = (_id, _outcome, done) =>
    done({ ok: false, error: failure('RAFT_NO_LEADER', 'safe') });
  const acknowledged: boolean[] = [];
  engine.work(key, { sql: 'add', params: [1] }, 10_000, () => undefined);
  engine.prepare(key, () => undefined);
  engine.finish(key, 'committed', ({ ok }) => void acknowledged.push(ok));
  expect([acknowledged, engine.openAt('left')]).toEqual([[], [key.id]]);
  engine.replicaLost('left');
  expect([acknowledged, engine.openAt('left')]).toEqual([[false], []]);
  expect(cluster.banks.left.prepared.has(key.id)).toBe(true);
});
