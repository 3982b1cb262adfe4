/** Transactions over two shards, interleaved with single writes to one of them on the same cluster. */
import type { ClusterNetworkManager } from '@cluster/manager/node';
import type { BenchRow, Expectation } from '../result.ts';
import { pairedRatio, summarize } from '../statistics.ts';
import { startManagers } from './cluster.ts';
import { countersDatabase } from './counters-database.ts';

export interface TransactionsBenchOptions {
  readonly rounds: number;
  /** Concurrent callers; each has its own counters. */
  readonly clients: readonly number[];
  readonly runMs: number;
  readonly folder: string;
}

interface Sample {
  readonly perSecond: number;
  /** Per node and operation. */
  readonly flushes: number;
}

const shards = [
  { group: 3, name: 'left' },
  { group: 4, name: 'right' },
] as const;
const timeoutMs = 30_000;

export async function transactionRows(
  { rounds, clients, runMs, folder }: TransactionsBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly Expectation[] }> {
  const databases = () => ({ shards: shards.map((shard) => ({ ...shard, database: countersDatabase() })) });
  await using cluster = await startManagers(folder, databases);
  const { nodes, flushes } = cluster;
  let transactions = 0;
  const write = async (node: ClusterNetworkManager, client: number): Promise<void> => {
    const command = countersDatabase().encodeWrite(`ADD single${client} 1`, []);
    await node.propose(command, { group: 3, timeoutMs });
  };
  const move = async (node: ClusterNetworkManager, client: number): Promise<void> => {
    await node.transactions.run(
      async (transaction) => {
        await transaction.query(`ADD moved${client} 1`, [], { participant: 'left' });
        await transaction.query(`ADD moved${client} -1`, [], { participant: 'right' });
      },
      { timeoutMs },
    );
    transactions++;
  };
  const run = async (work: typeof write, count: number): Promise<Sample> => {
    const startMs = performance.now();
    const before = flushes();
    let done = 0;
    const client = async (_: unknown, i: number): Promise<void> => {
      const node = nodes[i % nodes.length] as ClusterNetworkManager;
      while (performance.now() - startMs < runMs) {
        await work(node, i);
        done++;
      }
    };
    await Promise.all(Array.from({ length: count }, client));
    const perSecond = (done * 1000) / (performance.now() - startMs);
    return { perSecond, flushes: (flushes() - before) / nodes.length / Math.max(1, done) };
  };
  await run(move, 2);
  const rows: BenchRow[] = [];
  for (const count of clients) {
    const [ours, limit]: [Sample[], Sample[]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      limit.push(await run(write, count));
      ours.push(await run(move, count));
      say(
        `transactions, ${count} at once, round ${round + 1}: ${(ours.at(-1)?.perSecond ?? 0).toFixed(0)}/s`,
      );
    }
    const who = `${count} ${count === 1 ? 'client' : 'clients'}`;
    rows.push(
      row(
        `transactions over two shards, ${who}; baseline: single writes`,
        '/s',
        true,
        ours,
        limit,
        ({ perSecond }) => perSecond,
      ),
      row(
        `flushes per node and transaction, ${who}`,
        'flushes',
        false,
        ours,
        limit,
        (sample) => sample.flushes,
      ),
    );
  }
  const sum = async (group: number): Promise<number> => {
    const values = Array.from({ length: Math.max(...clients, 2) }, async (_, i) => {
      const { rows: found } = await (nodes[0] as ClusterNetworkManager).read(`GET moved${i}`, {
        group,
        timeoutMs,
      });
      return Number(found[0]?.[0]);
    });
    return (await Promise.all(values)).reduce((a, b) => a + b, 0);
  };
  const [left, right] = [await sum(3), await sum(4)];
  return {
    rows,
    expectations: [
      {
        what: 'every transaction was applied exactly once in both shards',
        held: left === transactions && right === -transactions,
      },
    ],
  };
}

function row(
  name: string,
  unit: string,
  higherIsBetter: boolean,
  ours: readonly Sample[],
  limit: readonly Sample[],
  read: (sample: Sample) => number,
): BenchRow {
  const ratio = pairedRatio(ours.map(read), limit.map(read), higherIsBetter);
  const { median, spread } = summarize(ours.map(read));
  return {
    case: name,
    unit,
    higherIsBetter,
    ours: median,
    limit: summarize(limit.map(read)).median,
    peers: {},
    ratioToLimit: ratio.median,
    ratioInterval: ratio.interval,
    spread,
  };
}
