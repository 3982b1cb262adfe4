/** What a running cluster costs when it is idle, and how it serves calls that involve all nodes. */
import { readFile, stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import type { ClusterStatus } from '@cluster/manager';
import { totalOf } from '../process/remotes.ts';
import { type BenchRow, combined, plainRow } from '../result.ts';
import { sum } from '../statistics.ts';
import { voterCount } from './fleet.ts';
import type { BroadcastFigures, LockHold, NodeCounts } from './manager-program.ts';
import { none, type Outcome, type Phase } from './phase.ts';

async function timed<T>(work: Promise<T>): Promise<readonly [T, number]> {
  const startedMs = performance.now();
  return [await work, performance.now() - startedMs];
}

export const idle: Phase = async (fleet, { seconds }) => {
  const { size, remotes } = fleet;
  const before = await fleet.ofEach<NodeCounts>('counts');
  const beforeUs = await totalOf(remotes, 'cpuUs');
  await sleep(seconds * 1000);
  const cpuUs = (await totalOf(remotes, 'cpuUs')) - beforeUs;
  const after = await fleet.ofEach<NodeCounts>('counts');
  const mean = (counts: readonly NodeCounts[], key: keyof NodeCounts): number =>
    sum(counts.map((one) => one[key])) / size;
  const rate = (key: keyof NodeCounts): number => (mean(after, key) - mean(before, key)) / seconds;
  return {
    rows: [
      plainRow('idle: CPU per node', '% of a core', cpuUs / 1e4 / seconds / size),
      plainRow('idle: datagrams sent per node', '1/s', rate('gossipPackets')),
      plainRow('idle: UDP payload sent per node', 'bytes/s', rate('gossipBytes')),
      plainRow('idle: transport payload sent per node', 'bytes/s', rate('transportBytes')),
      plainRow('idle: connected peers per node', 'count', mean(after, 'connections')),
      plainRow('idle: memory of all processes', 'MiB', (await totalOf(remotes, 'residentBytes')) / 2 ** 20),
    ],
    expectations: [],
  };
};

export const broadcast: Phase = async (fleet, { broadcastBytes }) => {
  const from = fleet.ids.at(-1) as string;
  const rows: BenchRow[] = [];
  const errors: string[] = [];
  // The first one has to open the connections.
  for (const [i, bytes] of [1024, ...broadcastBytes].entries()) {
    const figures = await fleet.remoteOf(from).call<BroadcastFigures>('broadcast', [from, bytes]);
    const name = i === 0 ? 'the first' : `${bytes / 1024} KiB`;
    rows.push(plainRow(`\`broadcastMessage\`: ${name}`, 'ms', figures.tookMs));
    if (i === broadcastBytes.length)
      rows.push(plainRow(`\`broadcastMessage\`: ${name}, longest event loop stall`, 'ms', figures.stalledMs));
    errors.push(...figures.errors);
  }
  const received = await fleet.ofEach<number>('receivedBytes');
  const complete = received.filter((bytes) => bytes === 1024 + sum(broadcastBytes)).length;
  const held = complete === fleet.size - 1;
  return {
    rows,
    expectations: [
      none('a broadcast fails at a node', errors),
      { what: 'all other nodes receive each broadcast once', held },
    ],
  };
};

export const routing: Phase = async (fleet) => {
  const chosen = (await fleet.ofEach<string[]>('route', 200)).flat();
  const routed = new Map<string, number>();
  for (const id of chosen) routed.set(id, (routed.get(id) ?? 0) + 1);
  const mean = chosen.length / routed.size;
  return {
    rows: [
      plainRow('`routeQuery`: nodes that get queries', 'count', routed.size, { higherIsBetter: true }),
      plainRow('`routeQuery`: the busiest of them', '× mean', Math.max(...routed.values()) / mean),
      plainRow('`routeQuery`: the least busy of them', '× mean', Math.min(...routed.values()) / mean, {
        higherIsBetter: true,
      }),
    ],
    expectations: [{ what: 'every node gets queries', held: routed.size === fleet.size }],
  };
};

export const locks: Phase = async (fleet) => {
  const [own, ownMs] = await timed(fleet.ofEach<LockHold | string>('lock', null));
  const [shared, sharedMs] = await timed(fleet.ofEach<LockHold | string>('lock', 'shared'));
  const holds = shared
    .filter((one) => typeof one !== 'string')
    .toSorted((a, b) => Number(a.fromNs - b.fromNs));
  const isExclusive = holds.slice(1).every((next, i) => {
    const previous = holds[i] as LockHold;
    return previous.toNs < next.fromNs && previous.token < next.token;
  });
  const errors = [...own, ...shared].filter((one) => typeof one === 'string');
  return {
    rows: [
      plainRow('every node takes a lock of its own', 's', ownMs / 1000),
      plainRow('every node takes the same lock in turn', 's', sharedMs / 1000),
    ],
    expectations: [
      none('taking a lock fails', errors),
      { what: 'a lock has one holder at a time, and its fencing tokens increase', held: isExclusive },
    ],
  };
};

/** Each command runs on a node that has no connection to most others yet. */
export const commands: Phase = async (fleet) => {
  const on = (at: number): string[] => ['--data', fleet.dataDirOf(fleet.ids.at(at) as string), '--json'];
  const status = statusOutcome(fleet.ids, ...(await timed(fleet.command('status', ...on(-2)))));
  const directory = await fleet.place.directory('trace');
  const trace = await traceOutcome(fleet.ids, ...(await timed(fleet.command('trace', directory, ...on(-3)))));
  return combined([status, trace]);
};

function statusOutcome(ids: readonly string[], output: string, tookMs: number): Outcome {
  const { nodes } = JSON.parse(output) as ClusterStatus;
  const missing = ids.filter((id) => nodes.find((node) => node.id === id)?.health?.ready !== true);
  const [voters, spares] = [nodes.filter(({ votes }) => votes), nodes.filter(({ isSpare }) => isSpare)];
  return {
    rows: [plainRow('`cluster status`', 's', tookMs / 1000)],
    expectations: [
      none('`cluster status` does not show a node as ready', missing),
      {
        what: '`cluster status` shows the voters, and all other nodes as spares',
        held: voters.length === voterCount && spares.length === ids.length - voterCount,
      },
    ],
  };
}

async function traceOutcome(ids: readonly string[], output: string, tookMs: number): Promise<Outcome> {
  const { files } = JSON.parse(output) as { readonly files: readonly string[] };
  const missing: string[] = [];
  let bytes = 0;
  for (const id of ids) {
    const file = files.find((path) => path.endsWith(`/${id}.cltrace.gz`));
    if (file === undefined || !gunzipSync(await readFile(file)).includes(id)) missing.push(id);
    else bytes += (await stat(file)).size;
  }
  return {
    rows: [
      plainRow('`cluster trace`', 's', tookMs / 1000),
      plainRow('`cluster trace`: size of the files', 'MiB', bytes / 2 ** 20),
    ],
    expectations: [none('`cluster trace` misses a node', missing)],
  };
}
