import {
  type BenchRow,
  clientsOf,
  comparedRows,
  cost,
  type Expectation,
  type Figure,
  plainRow,
  rate,
} from '../result.ts';
import { ascending, quantile, summarize } from '../statistics.ts';
import type { RaftLoadResult } from './client-program.ts';
import { type PutPeerName, putPeerNames } from './peers/all.ts';

export interface RaftRunResult extends RaftLoadResult {
  /** The servers' CPU time per operation: less noisy than wall time on a busy machine. */
  readonly cpuUs: number;
}

/** `before` and `leveldb-before`: our servers from another checkout. */
export type StoreName = 'ours' | 'leveldb' | 'bare' | 'etcd' | 'before' | 'leveldb-before' | PutPeerName;

/** By `store kind clients`, or `store kind first` for new servers: the results of the rounds. */
export type RaftSamples = Map<string, RaftRunResult[]>;

/** The leader gets SIGKILL or SIGSTOP. */
export type Loss = 'killed' | 'frozen';

export interface FailoverTime {
  readonly store: 'ours' | 'before' | 'etcd';
  readonly loss: Loss;
  readonly isShard: boolean;
  readonly ms: number;
}

const throughput = (name: string, unit: string): Figure<RaftRunResult> =>
  rate(name, `${unit}/s`, ({ perSecond }) => perSecond);

const figures = (name: string, unit: string): readonly Figure<RaftRunResult>[] => [
  throughput(name, unit),
  cost(`${name}, p50`, 'ms', ({ p50Ms }) => p50Ms),
  cost(`${name}, p99`, 'ms', ({ p99Ms }) => p99Ms),
  cost(`${name}, CPU of all servers`, 'µs', ({ cpuUs }) => cpuUs),
];

/**
 * @param firstCase the end of the names of the rows of new servers.
 * @param limitName what ours is compared with, run by run.
 */
export function loadRows(
  samples: RaftSamples,
  clients: readonly number[],
  firstCase: string,
  limitName: StoreName,
): BenchRow[] {
  const compare = (ours: StoreName, prefix: string, others: readonly StoreName[]): BenchRow[] => {
    const rows = (key: string, shown: readonly Figure<RaftRunResult>[]): BenchRow[] => {
      const of = (store: StoreName): RaftRunResult[] => samples.get(`${store} ${key}`) ?? [];
      const byStore = {
        ours: of(ours),
        ...Object.fromEntries(
          others.map((store) => [store === 'leveldb-before' ? 'before' : store, of(store)]),
        ),
      };
      return byStore.ours.length === 0 ? [] : comparedRows(byStore, limitName, shown);
    };
    const rowsOf = (kind: 'put' | 'read', what: string): BenchRow[] => [
      ...clients.flatMap((count) =>
        rows(`${kind} ${count}`, figures(`${prefix}${what}, ${clientsOf(count)}`, `${kind}s`)),
      ),
      ...rows(`${kind} first`, [throughput(`${prefix}${what}, ${firstCase}`, `${kind}s`)]),
    ];
    return [
      ...rowsOf('put', 'puts'),
      ...rowsOf('read', 'linearizable reads'),
      ...rows(
        'follower-read 1',
        figures(`${prefix}linearizable reads at a follower, ${clientsOf(1)}`, 'reads'),
      ),
    ];
  };
  return [
    ...compare('ours', '', [limitName, 'etcd', ...putPeerNames]),
    ...compare('leveldb', 'LevelDB, ', ['leveldb-before', 'etcd']),
  ];
}

/** Applies only to ours, not to the other contenders. */
export function loadExpectations(samples: RaftSamples): Expectation[] {
  const ours = [...samples].filter(([key]) => /^(ours|leveldb) /.test(key)).flatMap(([, results]) => results);
  return [{ what: 'ours accepted every put and every read', held: ours.every(({ failed }) => failed === 0) }];
}

/** etcd has one Raft group, so it is compared with the main database. */
export function failoverRows(times: readonly FailoverTime[]): BenchRow[] {
  const cases = Map.groupBy(times, ({ isShard, loss }) => `${isShard ? 'shard' : 'main'} leader ${loss}`);
  return [...cases].flatMap(([what, ofCase]) => {
    const of = (wanted: FailoverTime['store']): number[] =>
      ofCase.flatMap(({ ms, store }) => (store === wanted ? ms : []));
    const [ours, before, etcd] = [of('ours'), of('before'), of('etcd')];
    return Object.entries({ median: 0.5, slowest: 1 }).map(([name, share]) => {
      const at = (values: readonly number[]): number => quantile(ascending(values), share);
      return plainRow(`${what}, acknowledged write, ${name} of ${ours.length}`, 'ms', at(ours), {
        limit: before.length === 0 ? null : at(before),
        peers: etcd.length === 0 ? {} : { etcd: at(etcd) },
        spread: summarize(ours).spread,
      });
    });
  });
}
