/**
 * How long members that join concurrently take to see each other: ours on the lan preset, then Serf agents on the lan profile, on
 * loopback. All members are running before the clock starts, so process startup is not measured. Then all join the first one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasCommand } from '@cluster/programs';
import { machine } from '../machine.ts';
import type { Say } from '../measure.ts';
import { killAll } from '../process/remotes.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, plainRow, skippedPeer } from '../result.ts';
import { chunks, memberConfig, membersOfProcess } from './our-pool.ts';
import { gossipPort, type Seat } from './pool.ts';
import { agentCommand, sightingOf } from './serf-pool.ts';
import { SerfRpc } from './serf-rpc.ts';
import { type Sighting, Sightings, wallMs } from './sightings.ts';

export interface JoinBenchOptions {
  readonly nodes: number;
  /** How long each pool may take. */
  readonly seconds: number;
}

export const joinDefaults: JoinBenchOptions = { nodes: 100, seconds: 45 };
export const joinQuick: JoinBenchOptions = { ...joinDefaults, nodes: 8 };

/** Members that run, but have not joined. */
interface UnjoinedPool {
  join(): Promise<unknown>;
  /** Returns the observations since the last call. */
  poll(): Promise<readonly Sighting[]>;
  stop(): Promise<void>;
}

interface JoinFigures {
  readonly seconds: number;
  readonly incomplete: number;
  readonly falseDeaths: number;
}

const hostOf = (index: number): string => `127.71.${Math.floor(index / 250)}.${(index % 250) + 1}`;
const seed = `${hostOf(0)}:${gossipPort}`;

export function benchJoin(options: JoinBenchOptions, say: Say): Promise<BenchResult> {
  const names = Array.from({ length: options.nodes }, (_, i) => `n${i}`);
  const seats = names.map((name, i): Seat => ({ name, host: hostOf(i), side: 'near', isVictim: false }));
  return Workplace.use(async (place) => {
    const run = async (name: string, start: typeof startOurs): Promise<JoinFigures> => {
      say(`${name}: ${names.length} members start`);
      return measureJoin(await start(place, seats), names, options.seconds * 1000);
    };
    const ours = await run('ours', startOurs);
    const serf = hasCommand('serf', 'version') ? await run('serf', startSerf) : null;
    const row = (name: string, unit: string, key: keyof JoinFigures): BenchRow =>
      plainRow(name, unit, ours[key], { peers: serf === null ? {} : { serf: serf[key] } });
    return {
      name: 'swim-join',
      config: { ...options, membersOfProcess, machine: machine() },
      rows: [
        row(`until all see all, capped at ${options.seconds} s`, 's', 'seconds'),
        row('incomplete member lists at the end', 'members', 'incomplete'),
        row('falsely declared dead', 'deaths', 'falseDeaths'),
      ],
      expectations: [{ what: 'all of our members see each other', held: ours.incomplete === 0 }],
      notes: serf === null ? [skippedPeer('serf')] : [],
    };
  });
}

async function measureJoin(
  pool: UnjoinedPool,
  names: readonly string[],
  limitMs: number,
): Promise<JoinFigures> {
  const sightings = new Sightings();
  const fromMs = wallMs();
  try {
    await pool.join();
    let incomplete: number;
    do {
      await sleep(200);
      for (const sighting of await pool.poll()) sightings.add(sighting);
      incomplete = names.filter((name) => !sightings.agreeAlive([name], names)).length;
    } while (incomplete > 0 && wallMs() - fromMs < limitMs);
    return {
      seconds: (incomplete > 0 ? limitMs : sightings.lastAliveMs(names, fromMs) - fromMs) / 1000,
      incomplete,
      falseDeaths: sightings.since(fromMs).filter(({ kind }) => kind === 'dead').length,
    };
  } finally {
    await pool.stop();
  }
}

async function startOurs(place: Workplace, seats: readonly Seat[]): Promise<UnjoinedPool> {
  const { node } = await place.bundle({ node: 'swim/node-program.ts' });
  const remotes = await Promise.all(
    chunks(seats).map(async (group, i) => {
      const remote = place.start(`ours ${i}`, node);
      await remote.call(
        'start',
        group.map((seat) => ({ config: memberConfig(seat), seeds: [] })),
      );
      return remote;
    }),
  );
  return {
    join: () => Promise.all(remotes.map((remote) => remote.call('joinAll', seed))),
    poll: async () =>
      (await Promise.all(remotes.map((remote) => remote.call<Sighting[]>('sightings')))).flat(),
    stop: () => killAll(remotes),
  };
}

async function startSerf(place: Workplace, seats: readonly Seat[]): Promise<UnjoinedPool> {
  const seen: Sighting[] = [];
  const agents = seats.map((seat) =>
    place.startForeign(`serf ${seat.name}`, agentCommand(seat), {
      onLine: (line) => {
        const sighting = sightingOf(seat.name, line, wallMs());
        if (sighting !== undefined) seen.push(sighting);
      },
    }),
  );
  const clients = await Promise.all(seats.map(({ host }) => SerfRpc.connect(host)));
  return {
    join: async () => {
      for (const client of clients.slice(1)) client.join(seed);
    },
    poll: async () => seen.splice(0),
    stop: () => {
      for (const client of clients) client.close();
      return killAll(agents);
    },
  };
}
