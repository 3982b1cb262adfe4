/** The calls of a `Database`. Those of its `stateMachine` are in `state-machines.ts`. */
import type { Database, QueryRows } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect } from 'vitest';
import { simulatedClient } from '../simulated-client.ts';
import { fail, hang, Nodes, overridable, tooManyBytes } from './nodes.ts';
import { type Outcome, outcome, resultIgnored, type Row, synchronous } from './table.ts';

const timeoutMs = 2000;
const large = (): QueryRows => ({ columns: ['blob'], rows: [[new Uint8Array(tooManyBytes)]] });
const lateRows: QueryRows = { columns: ['value'], rows: [['late']] };

type Bugs = (nodes: Nodes, plain: Database) => Partial<Database>;

/** A node on which x is 1. @param isFromStart whether the bugs are there before the node starts. */
async function start(bugs: Bugs, isFromStart = false) {
  const plain = new KvDatabase();
  let isBroken = isFromStart;
  const nodes: Nodes = new Nodes(['a'], () => ({
    database: overridable<Database>(plain, () => (isBroken ? bugs(nodes, plain) : {})),
  }));
  await nodes.ready({ coordination: false });
  await nodes.query('a', 'ADD x 1');
  isBroken = true;
  /** Removes the bugs, and reads x. */
  const x = (): Promise<unknown> => ((isBroken = false), nodes.query('a', 'GET x'));
  return { nodes, x };
}

type Call = (nodes: Nodes) => Promise<unknown>;
const write: Call = ({ a }) => a.query('ADD x 1', { timeoutMs });
const keyedWrite: Call = ({ a }) => a.query('ADD x 1', { timeoutMs, idempotencyKey: 'key' });
const read: Call = ({ a }) => a.query('GET x', { timeoutMs });
/** A stream has no timeout, so its caller cancels it. */
const stream: Call = async ({ a, world }) => {
  const [rows, stop] = [[] as unknown[], new AbortController()];
  world.after(timeoutMs, () => stop.abort());
  for await (const row of a.rows('GET x', { signal: stop.signal })) rows.push(row);
  return rows;
};

/** The call fails with this text, and x stays 1, also later. */
const unchanged = (expected: string, call: Call, text: RegExp, bugs: Bugs): Outcome =>
  outcome(`${expected}, and nothing is written`, async () => {
    const { nodes, x } = await start(bugs);
    const { code, message } = await nodes.errorOf(call(nodes));
    expect(`${code} ${message}`).toMatch(text);
    await nodes.world.pass(10_000);
    expect(await x()).toBe(1);
  });

const rejects = (call: Call, bugs: Bugs): Outcome =>
  unchanged('the caller gets the error', call, /store is down/, bugs);
const timesOut = (call: Call, bugs: Bugs): Outcome => unchanged('the call times out', call, /TIMEOUT/, bugs);
const tooLarge = (call: Call, bugs: Bugs): Outcome =>
  unchanged('the write is rejected', call, /TOO_LARGE/, bugs);

const isDelivered = (call: Call, bugs: Bugs): Outcome =>
  outcome('a caller on the node gets all rows', async () => {
    const { nodes } = await start(bugs);
    const result = (await nodes.world.settle(call(nodes))) as QueryRows | QueryRows['rows'];
    const value = ('rows' in result ? result.rows : result)[0]?.[0];
    expect((value as Uint8Array).length).toBe(tooManyBytes);
  });

/** A synchronous method that only reports something. */
const monitoringRow = (method: keyof Database): Row => ({
  call: `${method}()`,
  throws: outcome('queries, health checks and metrics continue', async () => {
    const { nodes } = await start(() => ({ [method]: fail }), true);
    expect(await nodes.query('a', 'ADD x 1')).toBe(2);
    expect(await nodes.query('a', 'GET x')).toBe(2);
    expect(await nodes.isReady('a')).toBe(true);
    expect(nodes.a.getAllMetrics()).toBeDefined();
  }),
  ...synchronous,
  returnsTooMuch: { impossible: 'its result has a fixed size' },
});

/** A synchronous method that registers something at startup. */
const registrationRow = (method: keyof Database): Row => ({
  call: `${method}()`,
  throws: outcome('the node does not start, and names the error', async () => {
    await expect(start(() => ({ [method]: fail }), true)).rejects.toThrow('store is down');
  }),
  ...synchronous,
  returnsTooMuch: { impossible: 'it returns nothing, or a function' },
});

export const databaseRows: readonly Row[] = [
  {
    call: 'classify()',
    throws: rejects(write, () => ({ classify: fail })),
    ...synchronous,
    returnsTooMuch: { impossible: 'only one flag of its result is read' },
  },
  {
    call: 'read()',
    throws: rejects(read, () => ({ read: fail })),
    hangs: timesOut(read, () => ({ read: hang })),
    returnsLate: timesOut(read, (nodes) => ({ read: () => nodes.after(5000, () => lateRows) })),
    returnsTooMuch: isDelivered(read, () => ({ read: async () => large() })),
  },
  {
    call: 'readNow()',
    throws: rejects(read, () => ({ readNow: fail })),
    hangs: timesOut(read, () => ({ readNow: hang })),
    returnsLate: timesOut(read, (nodes) => ({ readNow: () => nodes.after(5000, () => lateRows) })),
    returnsTooMuch: isDelivered(read, () => ({ readNow: large })),
  },
  {
    call: 'rows()',
    throws: rejects(stream, () => ({ rows: fail })),
    hangs: unchanged('the signal of the caller ends the stream', stream, /ABORTED/, () => ({
      rows: () => ({ [Symbol.asyncIterator]: () => ({ next: hang }) }),
    })),
    returnsLate: unchanged('the signal of the caller ends the stream', stream, /ABORTED/, (nodes) => ({
      async *rows() {
        yield nodes.after(5000, () => ['late']);
      },
    })),
    returnsTooMuch: outcome(
      'endless rows are pulled on demand, and end with the loop of the caller',
      async () => {
        const source = { rows: 0, isClosed: false };
        const { nodes } = await start(() => ({
          async *rows() {
            try {
              for (;;) yield [source.rows++];
            } finally {
              source.isClosed = true;
            }
          },
        }));
        const rows = nodes.a.rows('GET x');
        await nodes.world.settle(rows.next());
        await nodes.world.settle(rows.return(undefined));
        expect(source).toEqual({ rows: 1, isClosed: true });
      },
    ),
  },
  {
    call: 'admitWrite()',
    throws: rejects(write, () => ({ admitWrite: fail })),
    hangs: timesOut(write, () => ({ admitWrite: hang })),
    returnsLate: timesOut(write, ({ world }) => ({ admitWrite: () => world.wait(5000) })),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'encodeWrite()',
    throws: rejects(write, () => ({ encodeWrite: fail })),
    ...synchronous,
    returnsTooMuch: tooLarge(write, () => ({ encodeWrite: () => new Uint8Array(tooManyBytes) })),
  },
  {
    call: 'encodeIdempotentWrite()',
    throws: rejects(keyedWrite, () => ({ encodeIdempotentWrite: fail })),
    hangs: timesOut(keyedWrite, () => ({ encodeIdempotentWrite: hang })),
    returnsLate: timesOut(keyedWrite, (nodes, plain) => ({
      encodeIdempotentWrite: (sql) => nodes.after(5000, () => plain.encodeWrite(sql, [])),
    })),
    returnsTooMuch: tooLarge(keyedWrite, () => ({
      encodeIdempotentWrite: async () => new Uint8Array(tooManyBytes),
    })),
  },
  {
    call: 'decodeResult()',
    throws: outcome(
      'the caller gets the error as the result of its write, which is not retried',
      async () => {
        const { nodes, x } = await start(() => ({ decodeResult: fail }));
        expect((await nodes.errorOf(write(nodes))).message).toBe('store is down');
        expect(await x()).toBe(2);
      },
    ),
    ...synchronous,
    returnsTooMuch: outcome('a client learns that its write was applied', async () => {
      const { nodes, x } = await start(() => ({
        decodeResult: () => ({ ...large(), rowsAffected: 1, lastInsertRowid: null }),
      }));
      const client = await simulatedClient(nodes, 'web', ['a']);
      expect(await nodes.errorOf(client.query('ADD x 1'))).toMatchObject({ stateChanged: true });
      expect(await x()).toBe(2);
    }),
  },
  {
    call: 'released()',
    throws: outcome('it is logged, and stop() completes', async () => {
      const { nodes } = await start(() => ({ released: fail }));
      await nodes.world.settle(nodes.a.stop());
      expect(nodes.log).toMatch(/did not close cleanly.*store is down/);
    }),
    hangs: outcome('stop() times out, and logs that', async () => {
      const { nodes } = await start(() => ({ released: hang }));
      await nodes.world.settle(nodes.a.stop());
      expect(nodes.log).toContain('stop timed out');
    }),
    returnsLate: outcome('its error after stop() is logged', async () => {
      const { nodes } = await start((all) => ({ released: () => all.after(8000, fail) }));
      expect(await nodes.isPending(nodes.a.stop(), 6000)).toBe(false);
      await nodes.world.pass(3000);
      expect(nodes.log).toMatch(/did not close cleanly.*store is down/);
    }),
    returnsTooMuch: resultIgnored,
  },
  { ...monitoringRow('obstacle'), throws: rejects(write, () => ({ obstacle: fail })) },
  ...(['load', 'scrubStatus', 'visibleIndex'] as const).map(monitoringRow),
  ...(['attach', 'onDiskProblem', 'onProblem', 'watchCopies'] as const).map(registrationRow),
];
