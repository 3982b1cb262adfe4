/**
 * A control store commit allows 100 conditions and 100 writes, including those added for a node's lease or the lease controller's
 * record.
 */
import { toPromise } from '@cluster/core/support';
import { formatRecord } from '@cluster/leases/support';
import { TestCluster } from '@cluster/leases/testing';
import { sessionReconcilers, slotRecord } from '@cluster/sessions/support';
import { TransactionReconciler, transactionRecord } from '@cluster/transactions/support';
import { expect, test } from 'vitest';

test('the slots of many nodes that die simultaneously get new owners', async () => {
  const cluster = new TestCluster();
  const { clock, nodes } = cluster;
  const names = Array.from({ length: 24 }, (_, i) => `${i % 2 === 0 ? 'a' : 'b'}${i}`);
  cluster.leader = 'a0';
  for (const name of names) {
    const reconcilers =
      name === 'a0' ? sessionReconcilers({ clock, settleMs: 0, gatherMs: 400, slotCount: 300 }) : [];
    cluster.add(name, { reconcilers: [...reconcilers] }).lease.need({ sessions: true });
  }
  await clock.advance(2000);
  const owners = async (): Promise<string[]> => {
    const { entries } = await toPromise<{ entries: readonly { key: string; value: string }[] }>((done) =>
      nodes.get('a0')?.controlStore.read([slotRecord.prefix], done),
    );
    return entries.map((entry) => slotRecord.decode(entry).owner[0] ?? '');
  };
  expect(new Set(await owners())).toEqual(new Set(['a', 'b']));
  for (const name of names) if (name.startsWith('b')) cluster.kill(name);
  await clock.advance(8000);
  expect(new Set(await owners())).toEqual(new Set(['a']));
  expect(cluster.told().filter((told) => told.endsWith('FailoverCompleted'))).toHaveLength(12);
});

test('the many decisions of a dead coordinator are applied and removed, whichever node is down', async () => {
  const cluster = new TestCluster();
  const { clock, store } = cluster;
  const told = new Set<string>();
  const reconciler = new TransactionReconciler({
    clock,
    records: store.controlStore(),
    calls: {
      finish: (participant, id, _outcome, done) => {
        // It never answers.
        if (participant === 'away') return;
        told.add(id);
        done({ ok: true, value: undefined });
      },
    },
  });
  cluster.add('a', { reconcilers: [reconciler] }).lease.need({});
  const { lease } = cluster.add('b');
  lease.need({});
  await clock.advance(1000);
  const era = formatRecord.decode(store.records.get('format') ?? { key: '', value: '' }).era;
  for (let n = 0; n < 250; n++) {
    const participants = [n % 50 === 0 ? 'away' : 'here'];
    const put = [transactionRecord.put(`${era}.${lease.id}.${n}`, { outcome: 'committed', participants })];
    store.controlStore().commit({ if: [], put, remove: [] }, () => undefined);
  }
  cluster.kill('b');
  await clock.advance(20_000);
  expect(told.size).toBe(245);
  expect(store.records.read([transactionRecord.prefix]).entries).toHaveLength(5);
  expect(cluster.told()).toEqual(['b FailoverStarted', 'b transactions']);
  await clock.advance(30_000);
  expect(cluster.news.at(-1)).toMatchObject({ type: 'FailoverCompleted', transactions: 245 });
});
