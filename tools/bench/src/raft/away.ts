/**
 * What a long follower outage costs the other nodes, and how the follower catches up: it is killed, the others continue for a given
 * number of entries, and then it restarts, behind the start of the leader's log. Puts never stop.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { raftConfigSchema } from '@cluster/raft/support';
import type { Say } from '../measure.ts';
import { profiled } from '../process/remotes.ts';
import { type BenchRow, type Measured, plainRow } from '../result.ts';
import { mean, summarize } from '../statistics.ts';
import type { RaftClient } from './client.ts';
import { type OurCluster, serverNames } from './clusters.ts';
import type { RaftBenchOptions } from './options.ts';

const wholeSlices = 8;
// The follower has caught up when it lags only by the entries in flight.
const levelEntries = 1000;
const patienceMs = 120_000;
const mebi = 1024 * 1024;

export async function measureAway(
  cluster: OurCluster,
  client: RaftClient,
  options: RaftBenchOptions,
  say: Say,
): Promise<Measured> {
  const { away: entries, awayKeys: keys, awaySliceMs: runMs, valueBytes, profile } = options;
  const clients = Math.max(...options.clients);
  const leader = await cluster.leader();
  const absent = serverNames.find((name) => name !== leader) as string;
  const load = { store: 'ours', server: leader, kind: 'put', clients, valueBytes, runMs } as const;
  const commitIndex = async (): Promise<number> => (await cluster.status(leader)).commitIndex;
  const leaderMemory = (): Promise<number> => cluster.process(leader).call('rss');
  /** Of the leader, in bytes. */
  const peak = { log: 0, memory: 0 };
  /** Runs slices of puts while `continues` returns true. @returns puts/s of each slice. */
  const slices = async (continues: (done: number) => boolean | Promise<boolean>): Promise<number[]> => {
    const rates: number[] = [];
    while (await continues(rates.length)) {
      const { perSecond, failed } = await client.run({ ...load, keysPerClient: Math.ceil(keys / clients) });
      if (failed > 0) throw new Error(`${failed} puts were not acknowledged`);
      rates.push(perSecond);
      peak.log = Math.max(peak.log, (await cluster.status(leader)).logBytes);
      peak.memory = Math.max(peak.memory, await leaderMemory());
    }
    return rates;
  };

  // Write every key once and warm up the JIT before measuring.
  const filled = await slices(async () => (await commitIndex()) < keys * 1.2);
  say(`away: ${filled.length} runs to begin with`);
  const whole = await slices((done) => done < wholeSlices);
  const memoryWhole = await leaderMemory();

  const leftAt = await commitIndex();
  await cluster.kill(absent);
  const away = await slices(async () => (await commitIndex()) - leftAt < entries);
  const entriesAway = (await commitIndex()) - leftAt;
  say(`away: for ${entriesAway} entries, ${Math.round(summarize(away).median)} puts/s`);

  let isBack = false;
  const back = catchUp(cluster, leader, absent, leftAt).finally(() => (isBack = true));
  const returning = await profiled([cluster.process(leader)], profile, 'raft-return', () =>
    slices(() => !isBack),
  );
  const { startedMs, installedMs, totalMs } = await back;
  const { snapshot, firstIndex } = await cluster.status(absent);
  say(
    `away: caught up after ${totalMs.toFixed(0)} ms, puts/s meanwhile: ${returning.map(Math.round).join(' ')}`,
  );
  const after = await slices((done) => done < wholeSlices);

  // The mean over the whole period, as the client sees it.
  const puts = (name: string, rates: readonly number[]): BenchRow =>
    plainRow(`puts, ${name}`, 'puts/s', mean(rates), {
      higherIsBetter: true,
      spread: summarize(rates).spread,
    });
  const relative = (name: string, rates: readonly number[]): BenchRow =>
    plainRow(`puts during catch-up, relative to ${name}`, '%', (100 * mean(returning)) / mean(rates), {
      higherIsBetter: true,
    });
  const { logBytesMax } = raftConfigSchema.parse({ nodeId: 'n1', voters: [...serverNames] });
  return {
    rows: [
      puts('all three up', whole),
      puts(`one down for ${entriesAway} entries`, away),
      puts('while it returns', returning),
      puts('all three up again', after),
      relative('all three up', whole),
      relative('one down', away),
      plainRow('catch-up, until the WAL is replayed', 'ms', startedMs),
      plainRow('catch-up, until the snapshot is installed', 'ms', installedMs),
      plainRow('catch-up, total', 'ms', totalMs),
      plainRow('snapshot size', 'MiB', (snapshot?.bytes ?? 0) / mebi),
      plainRow("peak size of the leader's log", 'MiB', peak.log / mebi),
      plainRow("leader's memory, all three up", 'MiB', memoryWhole / mebi),
      plainRow("leader's memory, peak", 'MiB', peak.memory / mebi),
    ],
    expectations: [
      { what: 'the follower caught up from a snapshot', held: snapshot !== null && firstIndex > leftAt },
      { what: "the leader's log stayed within logBytesMax", held: peak.log <= logBytesMax },
    ],
  };
}

/** Restarts the follower. @returns the times until it has replayed its WAL, has installed a snapshot after `leftAt`, and has caught up. */
async function catchUp(
  cluster: OurCluster,
  leader: string,
  follower: string,
  leftAt: number,
): Promise<Record<'startedMs' | 'installedMs' | 'totalMs', number>> {
  const begunMs = performance.now();
  const elapsedMs = (): number => performance.now() - begunMs;
  await cluster.restart(follower);
  const startedMs = elapsedMs();
  let installedMs = 0;
  while (elapsedMs() <= patienceMs) {
    await sleep(50);
    const { commitIndex } = await cluster.status(leader);
    const { appliedIndex, snapshot } = await cluster.status(follower);
    if (installedMs === 0 && (snapshot?.index ?? 0) > leftAt) installedMs = elapsedMs();
    if (appliedIndex >= commitIndex - levelEntries) return { startedMs, installedMs, totalMs: elapsedMs() };
  }
  throw new Error(`not caught up within ${patienceMs} ms`);
}
