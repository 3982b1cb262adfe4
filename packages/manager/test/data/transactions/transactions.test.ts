import type { Done } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import type { PassReport, ControllerContext } from '@cluster/leases/support';
import { failure, rejection, settle } from '@cluster/sim/testing';
import {
  participant,
  type Participant,
  type ParticipationEngine,
  type Statement,
  type StatementResult,
  type Transaction,
  type TransactionOutcome,
  type Vote,
} from '@cluster/transactions';
import { ParticipantRouter, type RemoteParticipants, transactionRecord } from '@cluster/transactions/support';
import { Bank } from '@cluster/transactions/testing';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Network, type NetworkNode } from './network.ts';

let network: Network;
let left: Bank;
let right: Bank;
let a: NetworkNode;

beforeEach(async () => {
  network = new Network();
  left = new Bank();
  right = new Bank();
  a = await network.add('a');
  await network.add('b', { left });
  await network.add('c', { right });
});

/** A row in a database that refuses a transaction which has read an older value. */
class Row implements Participant {
  value = 0;
  #prepared: string | null = null;
  readonly #seen = new Map<string, number>();

  work(id: string, _statement: Statement, done: Done<StatementResult>): void {
    this.#seen.set(id, this.value);
    const result = { columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null };
    // Long enough for others to read the same value.
    network.clock.setTimer(20, () => done({ ok: true, value: result }));
  }

  prepare(id: string, done: Done<Vote>): void {
    const isPossible = this.#prepared === null && this.#seen.get(id) === this.value;
    if (isPossible) this.#prepared = id;
    done({ ok: true, value: isPossible ? 'yes' : 'no' });
  }

  finish(id: string, outcome: TransactionOutcome, done: Done<void>): void {
    if (this.#prepared === id) {
      this.#prepared = null;
      if (outcome === 'committed') this.value++;
    }
    done({ ok: true, value: undefined });
  }

  inDoubt(done: Done<readonly string[]>): void {
    done({ ok: true, value: this.#prepared === null ? [] : [this.#prepared] });
  }
}

const move =
  (amount: number) =>
  async (transaction: Transaction): Promise<unknown> => {
    await transaction.query('add', [-amount], { participant: 'left' });
    return (await transaction.query('add', [amount], { participant: 'right' })).rows[0]?.[0];
  };
const balances = (): readonly number[] => [left.balance, right.balance];
/** As the lease controller at `b` does it. */
const reconcile = (): Promise<PassReport> =>
  toPromise((done) => {
    const b = network.nodes.get('b') as NetworkNode;
    const commit: ControllerContext['commit'] = (what, committed) =>
      network.store.controlStore().commit(what, (outcome) => {
        committed(outcome.ok ? { ok: true, value: { result: 'committed', revision: 0 } } : outcome);
      });
    b.reconcilers[0]?.reconcile({ records: b.records, commit }, done);
  });
const records = (): number => network.store.records.read([transactionRecord.prefix]).entries.length;

describe('transactions.run', () => {
  test('commits what its callback did in databases on other nodes', async () => {
    expect(await a.transactions.run(move(10))).toBe(110);
    await network.clock.advance(200);
    expect([balances(), records()]).toEqual([[90, 110], 0]);
  });

  test('aborts and rethrows when its callback fails', async () => {
    const failed = a.transactions.run(async (transaction) => {
      await move(10)(transaction);
      throw new Error('changed my mind');
    });
    await expect(failed).rejects.toThrow('changed my mind');
    await settle();
    expect([balances(), left.prepared.size]).toEqual([[100, 100], 0]);
  });

  test('retries the callback while the error is safe to retry', async () => {
    let attempts = 0;
    right.prepared.set('somebody', 0);
    const done = a.transactions.run((transaction) => {
      if (++attempts === 3) right.prepared.clear();
      return move(10)(transaction);
    });
    // The clock stops when no timer is left, and each attempt sets one only after many promises.
    for (let i = 0; i < 10; i++) await network.clock.advance(100);
    await done;
    expect([attempts, balances()]).toEqual([3, [90, 110]]);
  });

  test('queues conflicting transactions, so that many updates of one row all succeed', async () => {
    const row = new Row();
    const c = await network.add('d', { row });
    let attempts = 0;
    const all = Array.from({ length: 12 }, () =>
      c.transactions.run((transaction) => {
        attempts++;
        return transaction.query('add', [1], { participant: 'row' });
      }),
    );
    for (let i = 0; i < 40; i++) await network.clock.advance(100);
    await Promise.all(all);
    expect(row.value).toBe(12);
    // At least one succeeds immediately, and the rest one after another.
    expect(attempts).toBeLessThanOrEqual(23);
  });

  test('is not blocked for long by a queued transaction that hangs', async () => {
    right.prepared.set('somebody', 0);
    let attempts = 0;
    const hangs = rejection(
      a.transactions.run(async (transaction) => {
        await move(10)(transaction);
        if (++attempts === 2) await new Promise(() => undefined);
      }),
    );
    await settle();
    const done = a.transactions.run(move(10));
    await settle();
    right.prepared.clear();
    for (let i = 0; i < 30; i++) await network.clock.advance(100);
    await done;
    expect([attempts, balances()]).toEqual([2, [90, 110]]);
    await network.clock.advance(5000);
    expect(await hangs).toMatchObject({ code: 'MANAGER_TRANSACTION_REFUSED' });
  });

  test('fails with the last refusal when it times out', async () => {
    right.prepared.set('somebody', 0);
    const refused = rejection(a.transactions.run(move(10), { timeoutMs: 300 }));
    await network.clock.advance(400);
    expect(await refused).toMatchObject({ code: 'MANAGER_TRANSACTION_REFUSED', retry: 'safe' });
    expect(balances()).toEqual([100, 100]);
  });

  test('ends on timeout or abort when the callback hangs', async () => {
    const stop = new AbortController();
    const hang = async (transaction: Transaction): Promise<void> => {
      await move(10)(transaction);
      await new Promise(() => undefined);
    };
    const late = rejection(a.transactions.run(hang, { timeoutMs: 300 }));
    await network.clock.advance(400);
    const aborted = rejection(a.transactions.run(hang, { signal: stop.signal }));
    await settle();
    stop.abort();
    expect([await late, await aborted]).toMatchObject([
      { code: 'MANAGER_TRANSACTION_REFUSED' },
      { code: 'MANAGER_ABORTED' },
    ]);
    await network.clock.advance(100);
    expect([balances(), a.node.metrics()['transactions_open']]).toEqual([[100, 100], 0]);
  });

  test('does not retry an invalid statement', async () => {
    let attempts = 0;
    const failed = a.transactions.run((transaction) => {
      attempts++;
      return transaction.query('nonsense', [], { participant: 'left' });
    });
    await expect(failed).rejects.toMatchObject({ code: 'SQL_REJECTED' });
    expect(attempts).toBe(1);
  });
});

test('a node forgets where the statements of an ended transaction ran, though a participant fails later', () => {
  const finishing: Done<void>[] = [];
  const prepared: string[] = [];
  const remote: RemoteParticipants = {
    work: () => undefined,
    prepare: (to) => void prepared.push(to),
    finish: (_to, _key, _outcome, done) => void finishing.push(done),
  };
  const router = new ParticipantRouter({
    nodeId: 'a',
    local: undefined as unknown as ParticipationEngine,
    remote,
    isHere: () => false,
    hosts: () => ['b', 'c'],
  });
  router.work('left', '1', { sql: 'add', params: [1] }, 1000, () => undefined);
  router.finish('left', '1', 'aborted', () => undefined);
  router.forget('1', ['left']);
  finishing[0]?.({ ok: false, error: failure('MANAGER_PEER_LOST', 'unsafe') });
  const votes: unknown[] = [];
  router.prepare('left', '1', 1000, (vote) => void votes.push(vote));
  expect([prepared, votes]).toEqual([[], [{ ok: true, value: 'no' }]]);
});

test('a lease controller that is replaced keeps nothing of the transactions that it could not finish', () => {
  const asked: string[] = [];
  const router = new ParticipantRouter({
    nodeId: 'a',
    local: undefined as unknown as ParticipationEngine,
    remote: {
      work: () => undefined,
      prepare: (to) => void asked.push(`prepare at ${to}`),
      finish: (to, { id }, _outcome, done) => {
        asked.push(`${id} at ${to}`);
        done({ ok: false, error: failure('MANAGER_PEER_LOST', 'safe') });
      },
    },
    isHere: () => false,
    hosts: () => ['b', 'c', 'd'],
  });
  for (const id of ['1', '1', '1', '1']) router.finish('left', id, 'committed', () => undefined);
  // Each node gets its turn. After that no vote goes anywhere: the router knows of no statement of the transaction.
  const votes: unknown[] = [];
  router.prepare('left', '1', 1000, (vote) => void votes.push(vote));
  expect(asked).toEqual(['1 at b', '1 at c', '1 at d', '1 at b']);
  expect(votes).toEqual([{ ok: true, value: 'no' }]);
});

describe('a transaction', () => {
  test('is closed after commit, abort, timeout or its signal', async () => {
    const { transactions } = a;
    const controller = new AbortController();
    const [committed, aborted, late, given] = [
      await transactions.begin(),
      await transactions.begin(),
      await transactions.begin({ timeoutMs: 100 }),
      await transactions.begin({ signal: controller.signal }),
    ];
    await move(10)(committed);
    await committed.commit();
    await aborted.abort();
    await aborted.abort('again');
    await move(10)(late);
    await network.clock.advance(200);
    controller.abort();
    await expect(move(1)(late)).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_REFUSED', retry: 'safe' });
    await late.abort();
    for (const transaction of [committed, aborted, late, given]) {
      await expect(move(1)(transaction)).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_ENDED' });
      await expect(transaction.commit()).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_ENDED' });
    }
    await network.clock.advance(1000);
    expect([balances(), a.node.metrics()['transactions_open']]).toEqual([[90, 110], 0]);
  });

  test('reports a result that is too large for a message, and still ends on the participant', async () => {
    const ended: string[] = [];
    const row = [new Uint8Array(17 * 2 ** 20)];
    await network.add('d', {
      archive: participant({
        work: async () => ({ columns: ['all'], rows: [row], rowsAffected: 0, lastInsertRowid: null }),
        prepare: async () => 'no',
        finish: async (_id, outcome) => void ended.push(outcome),
        inDoubt: async () => [],
      }),
    });
    const transaction = await a.transactions.begin();
    const failed = transaction.query('read', [], { participant: 'archive' });
    await expect(failed).rejects.toMatchObject({ code: 'MANAGER_MESSAGE_INVALID' });
    await transaction.abort();
    await settle();
    expect(ended).toEqual(['aborted']);
  });

  test('stays usable after naming an unknown database, or none', async () => {
    const transaction = await a.transactions.begin();
    const unknown = { code: 'MANAGER_PARTICIPANT_UNKNOWN' };
    await expect(transaction.query('add', [1], { participant: 'middle' })).rejects.toMatchObject(unknown);
    await expect(transaction.query('add', [1])).rejects.toMatchObject(unknown);
  });

  test('waits a little for a database whose node may have joined just now', async () => {
    const transaction = await a.transactions.begin();
    a.messenger.tell(true, 'd');
    const added = transaction.query('add', [1], { participant: 'late' });
    const unknown = rejection(transaction.query('add', [1], { participant: 'never' }));
    await network.clock.advance(1000);
    await network.add('d', { late: new Bank() });
    await network.clock.advance(100);
    expect((await added).rows).toEqual([[101]]);
    await network.clock.advance(2000);
    expect(await unknown).toMatchObject({ code: 'MANAGER_PARTICIPANT_UNKNOWN' });
  });

  test('does not begin if the caller aborted while waiting for the node lease', async () => {
    await (await a.transactions.begin()).abort();
    a.lease.lapse();
    const controller = new AbortController();
    const begun = rejection(a.transactions.begin({ signal: controller.signal }));
    await settle();
    controller.abort();
    a.lease.confirm();
    expect(await begun).toMatchObject({ code: 'MANAGER_ABORTED' });
  });

  test('from a node whose name is too long for the messages reports that, and is not retried', async () => {
    const { transactions } = await network.add('n'.repeat(120));
    await expect(transactions.run(move(1))).rejects.toMatchObject({ code: 'MANAGER_CONFIG_INVALID' });
  });

  test('runs its statements sequentially, and the commit after them', async () => {
    const transaction = await a.transactions.begin();
    const sums = [1, 2, 3].map((amount) => transaction.query('add', [amount], { participant: 'left' }));
    await transaction.commit();
    expect((await Promise.all(sums)).map(({ rows }) => rows[0]?.[0])).toEqual([101, 103, 106]);
    await settle();
    expect(left.balance).toBe(106);
  });

  test('does so in the main database, too, which may have to wait for an upgrade', async () => {
    const main = new Bank();
    const { transactions } = await network.add('d', { main });
    const transaction = await transactions.begin();
    const added = transaction.query('add', [1]);
    await transaction.commit();
    expect([(await added).rows, main.balance]).toEqual([[[101]], 101]);
  });

  test('whose caller stops waiting is aborted before the decision, and has an unknown outcome after it', async () => {
    const undecided = await a.transactions.begin();
    await move(10)(undecided);
    network.store.isUp = false;
    const told = rejection(undecided.commit({ timeoutMs: 50 }));
    await network.clock.advance(60);
    expect(await told).toMatchObject({ code: 'MANAGER_TRANSACTION_UNKNOWN', retry: 'unsafe' });
    network.store.isUp = true;
    await network.clock.advance(1000);
    expect(balances()).toEqual([90, 110]);
  });
});

describe('a stopping node', () => {
  test('rolls back what has not voted, and refuses the rest of its transactions', async () => {
    const own = new Bank();
    const d = await network.add('d', { own });
    const transaction = await d.transactions.begin();
    await transaction.query('add', [5], { participant: 'own' });
    const finished: string[] = [];
    own.finish = (id, outcome, done) => {
      finished.push(`${id} ${outcome}`);
      done({ ok: true, value: undefined });
    };
    d.node.stop();
    expect(finished).toEqual([`${transaction.id} aborted`]);
    const late = [transaction.query('add', [5], { participant: 'own' }), transaction.commit()];
    for (const call of late)
      await expect(call).rejects.toMatchObject({ code: 'MANAGER_STOPPED', retry: 'safe' });
    expect([own.balance, own.prepared.size]).toEqual([100, 0]);
  });

  test('is no longer asked to vote, so the transaction can be retried elsewhere', async () => {
    const transaction = await a.transactions.begin();
    await transaction.query('add', [5], { participant: 'left' });
    // Its connections are still open.
    network.nodes.get('b')?.node.stop();
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_REFUSED' });
    expect([left.balance, left.prepared.size]).toEqual([100, 0]);
  });
});

describe('statement options', () => {
  const seen: unknown[] = [];
  beforeEach(async () => {
    seen.length = 0;
    const echo = new Bank();
    echo.work = (_id, { sql, params }, done) => {
      seen.push([sql, ...params]);
      done({ ok: true, value: { columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null } });
    };
    await network.add('d', { echo });
  });
  const participant = 'echo';

  test('are those of manager.query, and the name of a database', async () => {
    const transaction = await a.transactions.begin();
    await transaction.query('take ?', { params: [1], participant });
    await transaction.query('take :n', { params: { n: 2 }, participant });
    await transaction.query('take :params', { params: { params: 3 }, participant });
    await transaction.query('read', { participant });
    await transaction.query('read', { params: undefined, participant });
    expect(seen).toEqual([['take ?', 1], ['take ?1', 2], ['take ?1', 3], ['read'], ['read']]);
    const misspelt = transaction.query('read', { params: [], participent: 'echo' });
    await expect(misspelt).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
  });

  test('may follow the values, which may have the names of options', async () => {
    const transaction = await a.transactions.begin();
    await transaction.query('take ?', [1], { participant });
    await transaction.query('take :params', { params: 2 }, { participant });
    await transaction.query('take :participant', { participant: 'x' }, { participant });
    await transaction.query('take :params', { params: Uint8Array.of(3) }, { participant });
    expect(seen).toEqual([
      ['take ?', 1],
      ['take ?1', 2],
      ['take ?1', 'x'],
      ['take ?1', Uint8Array.of(3)],
    ]);
  });
});

describe('invalid arguments', () => {
  test('are named in the error, and no transaction has begun', async () => {
    const { transactions, node } = a;
    const wrong = [
      transactions.begin({ timeoutMs: 'soon' } as never),
      transactions.run('body' as never),
      transactions.run(async () => 1, { signal: {} } as never),
    ];
    for (const call of wrong) await expect(call).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
    expect(node.metrics()['transactions_open']).toBe(0);
    const transaction = await transactions.begin();
    await expect(transaction.query('')).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
    await expect(transaction.query('add', { unknown: 1 })).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
    });
    const inside = [
      transaction.query('add', [], null as never),
      transaction.query('add', [], { participant: 5 } as never),
      transaction.commit({ signal: 5 } as never),
      transaction.commit(null as never),
      transactions.force(transaction.id, 'aborted', undefined as never),
    ];
    for (const call of inside) await expect(call).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
    await move(1)(transaction);
    await transaction.commit();
  });
});

describe('when a node dies', () => {
  test('a transaction does not continue at its host after a restart, which has lost the first statements', async () => {
    const transaction = await a.transactions.begin();
    await move(10)(transaction);
    network.crash('b');
    left.restart();
    network.nodes.get('b')?.lease.end();
    network.cut.clear();
    await network.add('b', { left });
    const refused = { code: 'MANAGER_TRANSACTION_REFUSED' };
    await expect(move(1)(transaction)).rejects.toMatchObject(refused);
    await expect(transaction.commit()).rejects.toMatchObject(refused);
    expect(balances()).toEqual([100, 100]);
  });

  test('a slow listing of prepared transactions does not dismiss one that a later listing has found', async () => {
    const bank = new Bank();
    const d = await network.add('d', { bank }, 60_000);
    const listing = vi.spyOn(bank, 'inDoubt').mockImplementationOnce(() => undefined);
    await network.clock.advance(5000);
    const id = '1600000000.z.life0001.7';
    bank.prepared.set(id, -10);
    await network.clock.advance(5000);
    expect(await d.transactions.inDoubt()).toEqual([id]);
    listing.mock.calls[0]?.[0]({ ok: true, value: [] });
    expect(await d.transactions.inDoubt()).toEqual([id]);
  });

  test('the databases of its transactions are unlocked after half a second', async () => {
    const transaction = await a.transactions.begin();
    await move(10)(transaction);
    network.store.isUp = false;
    void rejection(transaction.commit());
    await settle();
    expect([left.prepared.size, right.prepared.size]).toEqual([1, 1]);
    expect(await network.nodes.get('b')?.transactions.inDoubt()).toEqual([transaction.id]);
    network.store.isUp = true;
    a.lease.end();
    network.crash('a');
    await network.clock.advance(800);
    expect([left.prepared.size, right.prepared.size, balances()]).toEqual([0, 0, [100, 100]]);
    expect(network.nodes.get('b')?.settled).toEqual(['left aborted']);
  });

  test('they are also unlocked when its new lease is seen together with the expiry of the old one', async () => {
    const transaction = await a.transactions.begin();
    await move(10)(transaction);
    network.store.isUp = false;
    void rejection(transaction.commit());
    await settle();
    network.store.isUp = true;
    const told = vi.spyOn(network.store, 'tellWatchers').mockImplementation(() => undefined);
    a.lease.end({ noticed: false });
    a.lease.take();
    told.mockRestore();
    network.store.tellWatchers();
    await network.clock.advance(200);
    expect([left.prepared.size, right.prepared.size]).toEqual([0, 0]);
  });

  test('the lease controller retries its commits, and removes finished decisions', async () => {
    const id = `1700000000.${a.lease.id ?? a.lease.take()}.1`;
    left.prepared.set(id, -10);
    right.prepared.set(id, 10);
    a.lease.end();
    const commit = transactionRecord.put(id, { outcome: 'committed', participants: ['left', 'right'] });
    const abort = transactionRecord.put(`${id}1`, { outcome: 'aborted' });
    network.store.controlStore().commit({ if: [], put: [commit, abort], remove: [] }, () => undefined);
    await settle();
    network.cut.add('c');
    expect([...(await reconcile()).left]).toEqual([id.slice(11, -2)]);
    expect([balances(), records()]).toEqual([[90, 100], 1]);
    network.cut.clear();
    expect([...(await reconcile()).left]).toEqual([]);
    expect([balances(), records()]).toEqual([[90, 110], 0]);
  });

  test('the lease controller leaves the decisions of a live coordinator alone, even if it has not seen that lease', async () => {
    // Its watch may lag, but its reads do not.
    network.nodes.get('b')?.records.stop();
    const id = `1700000000.${a.lease.take()}.1`;
    const put = [transactionRecord.put(id, { outcome: 'aborted' })];
    network.store.controlStore().commit({ if: [], put, remove: [] }, () => undefined);
    expect([...(await reconcile()).left]).toEqual([]);
    expect(records()).toBe(1);
  });
});

describe('transactions.force', () => {
  const lost = '1600000000.z.life0001.7';

  test('decides a transaction that the control store does not know, and the databases apply the decision', async () => {
    left.prepared.set(lost, -10);
    await network.clock.advance(20_000);
    expect(left.prepared.size).toBe(1);
    expect(network.nodes.get('b')?.node.metrics()['transactions_in_doubt']).toBe(1);
    await a.transactions.force(lost, 'committed', { reason: 'the other bank has it' });
    await a.transactions.force(lost, 'committed', { reason: 'again' });
    await network.clock.advance(6000);
    expect([left.prepared.size, left.balance]).toEqual([0, 90]);
    await expect(a.transactions.force(lost, 'aborted', { reason: 'no' })).rejects.toMatchObject({
      code: 'MANAGER_TRANSACTION_ENDED',
    });
  });

  test('ends a transaction that appears to be from another cluster because its control store was lost', async () => {
    const id = '1600000000.z.life0001.0123457';
    left.prepared.set(id, -10);
    await network.clock.advance(20_000);
    expect([left.prepared.size, await network.nodes.get('b')?.transactions.inDoubt()]).toEqual([1, []]);
    await a.transactions.force(id, 'aborted', { reason: 'the other bank does not have it' });
    await reconcile();
    expect([left.prepared.size, left.balance]).toEqual([0, 100]);
  });

  test('cannot contradict a decision, and requires an id and a reason', async () => {
    const transaction = await a.transactions.begin();
    await move(10)(transaction);
    await transaction.commit();
    const forced = a.transactions.force(transaction.id, 'aborted', { reason: 'test' });
    await expect(forced).rejects.toMatchObject({ code: 'MANAGER_TRANSACTION_ENDED' });
    await expect(a.transactions.force('nonsense', 'aborted', { reason: 'test' })).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
    });
    await expect(a.transactions.force(lost, 'aborted', { reason: '' })).rejects.toMatchObject({
      code: 'MANAGER_ARGUMENT_INVALID',
    });
  });
});

test('an undefined `participant` does not override the one that a statement names', async () => {
  const add = (transaction: Transaction) =>
    transaction.query('add', { params: [5], participant: undefined }, { participant: 'right' });
  await a.transactions.run(add);
  await network.clock.advance(200);
  expect(balances()).toEqual([100, 105]);
});
