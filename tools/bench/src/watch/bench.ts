/** `bench watch`: the delay and CPU time of `watch()` beside etcd's watch, and what watching costs the writes. */
import { hasCommand, type Remote } from '@cluster/programs';
import { startManagerProcesses } from '../manager/processes.ts';
import { inRounds, type Say } from '../measure.ts';
import { callAll, profiled, totalOf } from '../process/remotes.ts';
import { Workplace } from '../process/workplace.ts';
import { startEtcd } from '../raft/clusters.ts';
import {
  type BenchResult,
  combined,
  comparedRows,
  cost,
  type Measured,
  rate,
  skippedPeer,
} from '../result.ts';
import type { Deliveries, DeliveryOrder, WriteOrder } from './client-program.ts';

export interface WatchBenchOptions extends DeliveryOrder {
  readonly rounds: number;
  readonly watchers: readonly number[];
  /** The clients over which the watchers are spread. */
  readonly connections: number;
  /** Numbers of concurrent writers. */
  readonly callers: readonly number[];
  readonly warmUpMs: number;
  readonly profile?: string | undefined;
}

export const watchDefaults: WatchBenchOptions = {
  rounds: 3,
  runMs: 3000,
  warmUpMs: 6000,
  perSecond: 100,
  watchers: [1, 1000],
  connections: 10,
  callers: [1, 64],
};
export const watchQuick: WatchBenchOptions = { ...watchDefaults, rounds: 1, runMs: 300, warmUpMs: 300 };

interface Contender {
  readonly client: Remote;
  serverCpuUs(): Promise<number>;
}

interface DeliveryRun extends Deliveries {
  /** Of the servers and the client. */
  readonly cpuUs: number;
}

export async function benchWatch(options: WatchBenchOptions, say: Say): Promise<BenchResult> {
  const { connections, watchers, callers, warmUpMs, profile } = options;
  const hasEtcd = hasCommand('etcd', '--version');
  return Workplace.use(async (place) => {
    const sources = { node: 'sql/node-program.ts', client: 'watch/client-program.ts' };
    const programs = await place.bundle(sources, { withSql: true });
    const names = Array.from({ length: connections }, (_, at) => `watcher-${at}`);
    const clients = { '*': { changes: true } };
    const { nodes, credentials } = await startManagerProcesses(place, programs.node, undefined, { clients });
    const seeds = await callAll<string>(nodes, 'transportAddress');
    const identities = names.map(async (name) => ({ ...(await credentials.client(name)), nodes: seeds }));
    const client = place.start('client', programs.client);
    await client.call('useOurs', await Promise.all(identities));
    await client.call('write', { isWatched: true, callers: 16, runMs: warmUpMs } satisfies WriteOrder);

    const contenders = new Map<string, Contender>([
      ['ours', { client, serverCpuUs: () => totalOf(nodes, 'cpuUs') }],
    ]);
    if (hasEtcd) {
      const etcd = await startEtcd({ place, identities: {} });
      const peer = place.start('etcd client', programs.client);
      await peer.call('useEtcd', { servers: etcd.servers, leader: await etcd.leader(), connections });
      contenders.set('etcd', { client: peer, serverCpuUs: () => etcd.cpuUs() });
    }
    const parts: Measured[] = [];
    const all = [...nodes, client];
    for (const count of watchers)
      parts.push(
        await profiled(all, profile, `watchers-${count}`, () => deliveries(contenders, count, options, say)),
      );
    for (const count of callers)
      parts.push(await profiled(all, profile, `callers-${count}`, () => writes(client, count, options, say)));
    return {
      name: 'watch',
      config: { ...options },
      limitName: 'unwatched',
      notes: hasEtcd ? [] : [skippedPeer('etcd')],
      ...combined(parts),
    };
  });
}

async function deliver(contender: Contender, watchers: number, order: DeliveryOrder): Promise<DeliveryRun> {
  const { client } = contender;
  const cpuUs = async (): Promise<number> =>
    (await contender.serverCpuUs()) + (await client.call<number>('cpuUs'));
  await client.call('watch', watchers);
  const beforeUs = await cpuUs();
  const run = await client.call<Deliveries>('deliver', order);
  return { ...run, cpuUs: (await cpuUs()) - beforeUs };
}

async function deliveries(
  contenders: ReadonlyMap<string, Contender>,
  count: number,
  { rounds, perSecond, runMs, warmUpMs }: WatchBenchOptions,
  say: Say,
): Promise<Measured> {
  for (const { client } of contenders.values()) {
    await client.call('watch', count);
    await client.call('warmUp', warmUpMs);
  }
  const label = count === 1 ? '1 watcher' : `${count} watchers`;
  const runs = await inRounds([...contenders.keys()], rounds, async (name) => {
    const contender = contenders.get(name) as Contender;
    const run = await deliver(contender, count, { perSecond, runMs });
    say(`${label}, ${name}: ${run.events} events, median ${run.p50Ms.toFixed(1)} ms`);
    // One watcher costs less than the CPU time of the writes varies.
    const writesUs = count > 1 ? (await deliver(contender, 0, { perSecond, runMs })).cpuUs : undefined;
    return { ...run, writesUs };
  });
  const alone = cost<DeliveryRun & { writesUs: number | undefined }>(
    `${label}: CPU time per event, without the writes`,
    'µs',
    ({ cpuUs, events, writesUs = 0 }) => (cpuUs - writesUs) / events,
  );
  return {
    rows: comparedRows(runs, 'unwatched', [
      cost(`${label}: acknowledgement to delivery, median`, 'ms', ({ afterAckMs }) => afterAckMs),
      cost(`${label}: start of the write to delivery, median`, 'ms', ({ p50Ms }) => p50Ms),
      cost(`${label}: start of the write to delivery, p99`, 'ms', ({ p99Ms }) => p99Ms),
      cost(`${label}: CPU time per event, with the writes`, 'µs', ({ cpuUs, events }) => cpuUs / events),
      ...(count > 1 ? [alone] : []),
    ]),
    expectations: Object.entries(runs).map(([name, all]) => ({
      what: `with ${label}, ${name} delivered every event once and in order`,
      held: all.every(({ wrong }) => wrong === 0),
    })),
  };
}

async function writes(
  client: Remote,
  callers: number,
  { rounds, runMs }: WatchBenchOptions,
  say: Say,
): Promise<Measured> {
  const runs = await inRounds(['ours', 'unwatched'], rounds, async (name) => {
    const perSecond = await client.call<number>('write', {
      isWatched: name === 'ours',
      callers,
      runMs,
    } satisfies WriteOrder);
    say(`${callers} writing, ${name}: ${perSecond.toFixed(0)}/s`);
    return perSecond;
  });
  const name = `watched inserts, ${callers} ${callers === 1 ? 'caller' : 'callers'}`;
  return { rows: comparedRows(runs, 'unwatched', [rate(name, 'writes/s', (perSecond) => perSecond)]) };
}
