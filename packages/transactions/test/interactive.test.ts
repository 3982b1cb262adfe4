import { toPromise } from '@cluster/core/support';
import { ManualClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import type { InteractiveTransaction } from '../src/interactive/interactive-transaction.ts';
import { InteractiveTransactions } from '../src/interactive/interactive-transactions.ts';

/** The instances of one replica, which applies each lock at once. */
function replica() {
  const clock = new ManualClock();
  const counts = { locks: 0, barriers: 0 };
  const instances: InteractiveTransactions[] = [];
  const create = () => {
    const instance = new InteractiveTransactions({
      nodeId: 'n1',
      clock,
      waitMaxMs: 30_000,
      sharesConnectionWith: instances[0],
      acquire: (done) => {
        const id = String(++counts.locks);
        for (const other of instances) if (other !== instance) other.applied(['grant']);
        done({ ok: true, value: { id, release: () => undefined } });
      },
      lockHolder: () => String(counts.locks),
      barrier: (done) => {
        counts.barriers++;
        done({ ok: true, value: undefined });
      },
    });
    instances.push(instance);
    return instance;
  };
  return { clock, counts, create };
}

/** Begins a transaction, takes the lock and runs a statement. */
async function locked(transactions: InteractiveTransactions, kind: string) {
  const transaction = transactions.begin({
    client: '',
    kind,
    seal: (_, done) => done({ ok: true, value: 'sealed' }),
    propose: (done) => done({ ok: true, value: 'applied' }),
    withdraw: () => undefined,
    close: () => undefined,
  });
  await toPromise<void>((done) => transaction.lock(done));
  transaction.startStatement()();
  return transaction;
}

const endOf = (transaction: InteractiveTransaction) =>
  toPromise<void>((done) => transaction.rollback(done)).then(
    () => 'rolled back',
    ({ code }) => code,
  );

test.each([
  ['on', 'rolled back'],
  ['off', 'MANAGER_TRANSACTION_REFUSED'],
])(
  'after a statement of kind %s without the lock, a rollback of kind on under a kept lock ends as: %s',
  async (kind, expected) => {
    const { clock, counts, create } = replica();
    const transactions = create();
    const expired = await locked(transactions, kind);
    const waiting = locked(transactions, 'on');
    await clock.advance(2100);
    const acknowledged = await waiting;
    await toPromise<void>((done) => acknowledged.commit(done));
    // Another kind makes the connection drop that commit, which this replica may not have applied yet.
    expired.startStatement()();

    const outcome = await endOf(await locked(transactions, 'on'));
    expect([counts.locks, outcome]).toEqual([2, expected]);
  },
);

/** Two instances on one connection. The first has lost its lock, but admits one more transaction after the second has committed. */
async function afterAdmissionUnderLostLock(lateKind: string) {
  const { create, counts } = replica();
  const [first, second] = [create(), create()];
  const running = await locked(first, lateKind);
  const queued = locked(first, lateKind);
  const acknowledged = await locked(second, 'on');
  await toPromise<void>((done) => acknowledged.commit(done));
  await endOf(running);
  await queued;
  return { second, counts };
}

test('a transaction waits for commits of another kind, although another instance has admitted one since', async () => {
  const { second, counts } = await afterAdmissionUnderLostLock('on');
  const before = counts.barriers;
  await locked(second, 'off');
  expect([counts.locks, counts.barriers - before]).toEqual([2, 1]);
});

test('a rollback is refused after another instance has admitted another kind under a lost lock', async () => {
  const { second, counts } = await afterAdmissionUnderLostLock('off');
  const outcome = await endOf(await locked(second, 'on'));
  expect([counts.locks, outcome]).toEqual([2, 'MANAGER_TRANSACTION_REFUSED']);
});
