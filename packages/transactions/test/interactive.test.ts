import { toPromise } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { InteractiveTransactions } from '../src/interactive/interactive-transactions.ts';

test.each([
  ['on', 'rolled back'],
  ['off', 'MANAGER_TRANSACTION_REFUSED'],
])(
  'after a statement of kind %s without the lock, a rollback of kind on under a kept lock ends as: %s',
  async (kind, expected) => {
    const clock = new ManualClock();
    let lockId = 0;
    const transactions = new InteractiveTransactions({
      nodeId: 'n1',
      clock,
      waitMaxMs: 30_000,
      acquire: (done) => done({ ok: true, value: { id: String(++lockId), release: () => undefined } }),
      lockHolder: () => String(lockId),
      barrier: (done) => done({ ok: true, value: undefined }),
      mayKeepLock: () => true,
    });
    const locked = async (own: string) => {
      const transaction = transactions.begin({
        client: '',
        kind: own,
        seal: (_, done) => done({ ok: true, value: 'sealed' }),
        propose: (done) => done({ ok: true, value: 'applied' }),
        withdraw: () => undefined,
        close: () => undefined,
      });
      await toPromise<void>((done) => transaction.lock(done));
      transaction.startStatement()();
      return transaction;
    };

    const expired = await locked(kind);
    const waiting = locked('on');
    await clock.advance(2100);
    const acknowledged = await waiting;
    await toPromise<void>((done) => acknowledged.commit(done));
    // Another kind makes the connection drop that commit, which this replica may not have applied yet.
    expired.startStatement()();

    const reader = await locked('on');
    const outcome = await toPromise<void>((done) => reader.rollback(done)).then(
      () => 'rolled back',
      ({ code }) => code,
    );
    expect([lockId, outcome]).toEqual([2, expected]);
  },
);
