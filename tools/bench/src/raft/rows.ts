import { type BenchRow, type Expectation, pairedRow, plainRow } from '../result.ts';
import { ascending, medianInterval, quantile, quartiles, summarize } from '../statistics.ts';
import type { RaftLoadResult } from './client-program.ts';
import { type PutPeerName, putPeerNames } from './peers/all.ts';

export interface RaftRunResult extends RaftLoadResult {
  /** The servers' CPU time per operation: less noisy than wall time on a busy machine. */
  readonly cpuUs: number;
}

/** `beside`: our servers from another checkout. */
export type StoreName = 'ours' | 'bare' | 'etcd' | 'beside' | PutPeerName;

/** By `store kind clients`, or `store first` for new servers: the results of the rounds. */
export type RaftSamples = Map<string, RaftRunResult[]>;

/** `killed`: its process is killed. `silent`: its network drops all traffic, including the client's. */
export type Loss = 'killed' | 'silent';
export type FailoverTimes = ReadonlyMap<Loss, ReadonlyMap<StoreName, readonly number[]>>;

interface Figure {
  readonly name: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly read: (result: RaftRunResult) => number;
}

const clientsOf = (count: number): string => `${count} ${count === 1 ? 'client' : 'clients'}`;

const figures = (unit: string): readonly Figure[] => [
  { name: '', unit: `${unit}/s`, higherIsBetter: true, read: ({ perSecond }) => perSecond },
  { name: ', p50', unit: 'ms', higherIsBetter: false, read: ({ p50Ms }) => p50Ms },
  { name: ', p99', unit: 'ms', higherIsBetter: false, read: ({ p99Ms }) => p99Ms },
  { name: ', CPU of all servers', unit: 'µs', higherIsBetter: false, read: ({ cpuUs }) => cpuUs },
];

/**
 * @param firstCase the name of the row of new servers.
 * @param limitName what ours is compared with, run by run.
 */
export function loadRows(
  samples: RaftSamples,
  clients: readonly number[],
  firstCase: string,
  limitName: StoreName,
): BenchRow[] {
  const row = (what: string, key: string, figure: Figure): BenchRow => {
    const { name, unit, higherIsBetter, read } = figure;
    const of = (store: StoreName): number[] => (samples.get(`${store} ${key}`) ?? []).map(read);
    const peers = (['etcd', ...putPeerNames] as const).filter((peer) => of(peer).length > 0);
    return pairedRow({
      case: what + name,
      unit,
      higherIsBetter,
      ours: of('ours'),
      limit: of(limitName),
      peers: Object.fromEntries(peers.map((peer) => [peer, of(peer)])),
      interval: limitName === 'beside' ? medianInterval : quartiles,
    });
  };
  const rowsOf = (kind: 'put' | 'read', what: string): BenchRow[] =>
    clients.flatMap((count) =>
      figures(`${kind}s`).map((figure) => row(`${what}, ${clientsOf(count)}`, `${kind} ${count}`, figure)),
    );
  const rate = figures('puts')[0] as Figure;
  return [...rowsOf('put', 'puts'), row(firstCase, 'first', rate), ...rowsOf('read', 'linearizable reads')];
}

/** Applies only to ours, not to the other contenders. */
export function loadExpectations(samples: RaftSamples): Expectation[] {
  const ours = [...samples].filter(([key]) => key.startsWith('ours ')).flatMap(([, results]) => results);
  return [{ what: 'ours accepted every put and every read', held: ours.every(({ failed }) => failed === 0) }];
}

export function failoverRows(losses: FailoverTimes, trials: number): BenchRow[] {
  return [...losses].flatMap(([loss, times]) =>
    [
      { name: 'median', share: 0.5 },
      { name: 'p90', share: 0.9 },
    ].map(({ name, share }) => {
      const ours = times.get('ours') ?? [];
      const etcd = times.get('etcd');
      const at = (values: readonly number[]): number => quantile(ascending(values), share);
      return plainRow(`leader ${loss}, first accepted write, ${name} of ${trials}`, 'ms', at(ours), {
        peers: etcd === undefined ? {} : { etcd: at(etcd) },
        spread: summarize(ours).spread,
      });
    }),
  );
}
