/** An external participant at node `b`, and the callback of a transaction that node `a` coordinates. */
import { World } from '@cluster/sim';
import {
  type AsyncParticipant,
  participant,
  type StatementResult,
  type Transaction,
} from '@cluster/transactions';
import { expect } from 'vitest';
import { fail, hang, Nodes, overridable, tooManyBytes } from './nodes.ts';
import { outcome, type Row } from './table.ts';

const empty: StatementResult = { columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null };
/** Longer than `queryTimeoutMs`. */
const lateMs = 12_000;

/** A database in which a transaction holds locks while it is open or prepared. */
class Billing implements AsyncParticipant {
  readonly open = new Set<string>();
  readonly prepared = new Set<string>();
  commits = 0;

  async work(id: string): Promise<StatementResult> {
    this.open.add(id);
    return empty;
  }

  async prepare(id: string): Promise<'yes'> {
    this.open.delete(id);
    this.prepared.add(id);
    return 'yes';
  }

  async finish(id: string, decision: string): Promise<void> {
    this.open.delete(id);
    if (this.prepared.delete(id) && decision === 'committed') this.commits++;
  }

  async inDoubt(): Promise<readonly string[]> {
    return [...this.prepared];
  }
}

class TracedNodes extends Nodes {
  protected override createWorld(): World {
    return new World({ seed: 1, trace: true });
  }
}

type Bugs = (billing: Billing, nodes: Nodes) => Partial<AsyncParticipant>;
type Body = (transaction: Transaction, nodes: Nodes) => Promise<unknown>;

const pay = (transaction: Transaction) => transaction.query('PAY', { participant: 'billing' });

async function start(bugs: Bugs, Cluster = Nodes) {
  const billing = new Billing();
  let overrides: Partial<AsyncParticipant> = {};
  const participants = { billing: participant(overridable<AsyncParticipant>(billing, () => overrides)) };
  const nodes = await new Cluster(['a', 'b'], (name) => (name === 'b' ? { participants } : {})).ready();
  const run = (body: Body = pay) => nodes.a.transactions.run((transaction) => body(transaction, nodes));
  await nodes.world.settle(run());
  billing.commits = 0;
  overrides = bugs(billing, nodes);
  return {
    billing,
    nodes,
    run,
    fix: () => void (overrides = {}),
    /** What `status()` at the coordinator says about the participant's node. */
    status: async () => (await nodes.world.settle(nodes.a.status())).nodes[1]?.health,
    expectUnlocked: (commits: number) =>
      expect([billing.open.size, billing.prepared.size, billing.commits]).toEqual([0, 0, commits]),
  };
}

/** The transaction fails with this error and leaves no lock, and the next one commits. */
async function expectRollback(error: RegExp, bugs: Bugs, body?: Body): Promise<void> {
  const { nodes, run, fix, expectUnlocked } = await start(bugs);
  expect((await nodes.errorOf(run(body))).message).toMatch(error);
  // Too short for a poll of the prepared transactions to have resolved it.
  await nodes.world.pass(lateMs - 10_000 + 1000);
  expectUnlocked(0);
  fix();
  await nodes.world.settle(run());
  expectUnlocked(1);
}

/** The statement fails with this error, and the transaction cannot commit even if the caller ignores that. */
async function expectRejectedResult(error: RegExp, result: object): Promise<void> {
  const { nodes, expectUnlocked } = await start((billing) => ({
    work: async (id) => ({ ...(await billing.work(id)), ...result }),
  }));
  const transaction = await nodes.world.settle(nodes.a.transactions.begin());
  expect((await nodes.errorOf(pay(transaction))).line).toMatch(error);
  expect((await nodes.errorOf(transaction.commit())).code).toBe('MANAGER_TRANSACTION_REFUSED');
  await nodes.world.pass(1000);
  expectUnlocked(0);
}

async function expectUnfinished(reason: string, bugs: Bugs): Promise<void> {
  const { billing, nodes, run, fix, status, expectUnlocked } = await start(bugs, TracedNodes);
  await nodes.world.settle(run());
  await nodes.world.pass(lateMs);
  const [id] = billing.prepared;
  const b = nodes.at('b');
  expect(await status()).toMatchObject({
    ready: true,
    reasons: [
      expect.stringMatching(`^participants: billing cannot finish transaction ${id} .committed.*${reason}`),
    ],
  });
  expect(nodes.log).toMatch(
    new RegExp(`b: participant cannot finish a transaction.*${id}/billing.*${reason}`),
  );
  expect(nodes.world.records.flatMap((one) => (one.kind === 'step' ? [one.input] : []))).toContainEqual(
    expect.objectContaining({
      type: 'FAILURE',
      subject: `${id}/billing`,
      detail: expect.stringContaining(reason),
    }),
  );
  expect(await b.transactions.inDoubt()).toEqual([id]);
  const { failover } = b.getAllMetrics();
  expect(failover['transactions_in_doubt']).toBe(1);
  expect(failover['oldest_transaction_in_doubt_ms']).toBeGreaterThan(lateMs);
  fix();
  await nodes.world.pass(16_000);
  expectUnlocked(1);
  expect([(await status())?.reasons, await b.transactions.inDoubt()]).toEqual([[], []]);
}

/** Leaves transactions prepared whose coordinator has lost its node lease. */
async function orphan({ billing, nodes, run }: Awaited<ReturnType<typeof start>>, count: number) {
  const id = (await nodes.world.settle(run(async (transaction) => transaction.id))) as string;
  const [era, , , number] = id.split('.');
  for (let n = 0; n < count; n++) billing.prepared.add(`${era}.a.ended.${number}${n}`);
}

async function expectUnlisted(reason: string, bugs: Bugs): Promise<void> {
  const cluster = await start(bugs);
  const { nodes, run, fix, status, expectUnlocked } = cluster;
  await orphan(cluster, 1);
  await nodes.world.pass(20_000);
  expect((await status())?.reasons).toEqual([
    expect.stringMatching(`^participants: billing cannot list its prepared transactions.*${reason}`),
  ]);
  expect(nodes.log).toMatch(new RegExp(`b: participant cannot list.*${reason}`));
  await nodes.world.settle(run());
  fix();
  await nodes.world.pass(20_000);
  expectUnlocked(1);
  expect((await status())?.reasons).toEqual([]);
}

const timedOut = /timed out|within|time limit|did not respond/;
const noBugs: Bugs = () => ({});

export const participantRows: readonly Row[] = [
  {
    call: 'work()',
    throws: outcome('the caller gets the error, and the transaction is rolled back', () =>
      expectRollback(/store is down/, (billing) => ({ work: (id) => billing.work(id).then(fail) })),
    ),
    hangs: outcome('the transaction times out, and is rolled back', () =>
      expectRollback(timedOut, (billing) => ({ work: (id) => billing.work(id).then(hang) })),
    ),
    returnsLate: outcome('finish() follows, and releases the locks that it took', async () => {
      for (const end of [() => empty, fail])
        await expectRollback(timedOut, (billing, nodes) => ({
          work: (id) => nodes.after(lateMs, () => billing.work(id).then(end)),
        }));
    }),
    returnsTooMuch: outcome('the error names the limit or the column, and nothing commits', async () => {
      await expectRejectedResult(/16777216/, { columns: ['photo'], rows: [[new Uint8Array(tooManyBytes)]] });
      await expectRejectedResult(/column "due" has a value of type Date/, {
        columns: ['id', 'due'],
        rows: [[1, new Date(0)]],
      });
    }),
  },
  {
    call: 'prepare()',
    throws: outcome('the vote is no, and what it has prepared is rolled back', () =>
      expectRollback(/store is down/, (billing) => ({ prepare: (id) => billing.prepare(id).then(fail) })),
    ),
    hangs: outcome('the transaction times out, and is rolled back', () =>
      expectRollback(timedOut, (billing) => ({ prepare: (id) => billing.prepare(id).then(hang) })),
    ),
    returnsLate: outcome('finish() follows, and rolls back what it has prepared', () =>
      expectRollback(timedOut, (billing, nodes) => ({
        prepare: (id) => nodes.after(lateMs, () => billing.prepare(id)),
      })),
    ),
    returnsTooMuch: outcome('the vote is no', () =>
      expectRollback(/neither 'yes' nor 'no'/, (billing) => ({
        prepare: async (id) => (await billing.prepare(id)).repeat(1000) as 'yes',
      })),
    ),
  },
  {
    call: 'finish()',
    throws: outcome('it is reported with the reason, and retried until it commits', () =>
      expectUnfinished('store is down', () => ({ finish: fail })),
    ),
    hangs: outcome('it is reported, and retried until it commits', () =>
      expectUnfinished('did not complete finish', () => ({ finish: hang })),
    ),
    returnsLate: outcome('the transaction commits once', async () => {
      const { nodes, run, fix, status, expectUnlocked } = await start((billing, { world }) => ({
        finish: (id, decision) => world.wait(lateMs).then(() => billing.finish(id, decision)),
      }));
      await nodes.world.settle(run());
      fix();
      await nodes.world.pass(lateMs);
      expectUnlocked(1);
      expect((await status())?.reasons).toEqual([]);
    }),
    returnsTooMuch: outcome('a huge error is shortened, so that the status still arrives', () =>
      expectUnfinished('xxx', () => ({ finish: () => Promise.reject(new Error('x'.repeat(200_000))) })),
    ),
  },
  {
    call: 'inDoubt()',
    throws: outcome('it is reported, transactions continue, and recovery resumes when it works', () =>
      expectUnlisted('store is down', () => ({ inDoubt: fail })),
    ),
    hangs: outcome('it is reported, and called again', () =>
      expectUnlisted('did not complete inDoubt', () => ({ inDoubt: hang })),
    ),
    returnsLate: outcome('it is reported, and its outdated list is ignored', () =>
      expectUnlisted('did not complete inDoubt', (_billing, nodes) => ({
        inDoubt: () => nodes.after(lateMs, () => []),
      })),
    ),
    returnsTooMuch: outcome('foreign IDs are left alone, and a backlog is recovered in batches', async () => {
      const cluster = await start(noBugs);
      const { billing, nodes } = cluster;
      for (let n = 0; n < 2000; n++) billing.prepared.add(`by-hand-${n}`);
      await orphan(cluster, 1100);
      await nodes.world.pass(20_000);
      expect([...billing.prepared].filter((id) => !id.startsWith('by-hand'))).toEqual([]);
      expect([billing.prepared.size, billing.commits]).toEqual([2000, 0]);
    }),
  },
  {
    call: 'the callback of transactions.run()',
    throws: outcome('the caller gets the error, and the transaction is rolled back', () =>
      expectRollback(/store is down/, noBugs, (transaction) => pay(transaction).then(fail)),
    ),
    hangs: outcome('the transaction times out, and is rolled back', () =>
      expectRollback(timedOut, noBugs, (transaction) => pay(transaction).then(hang)),
    ),
    returnsLate: outcome('its further statements are rejected, and nothing commits', () =>
      expectRollback(timedOut, noBugs, async (transaction, nodes) => {
        await pay(transaction);
        await nodes.after(lateMs, () => pay(transaction));
      }),
    ),
    returnsTooMuch: { impossible: 'its result goes to its caller in the same process, unread' },
  },
];
