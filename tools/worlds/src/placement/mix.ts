/** The cluster of one seed. Each seed enables only some faults, so that rare combinations last long enough to matter (swarm testing). */
import type { Prng } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import type { NemesisFault } from '@cluster/sim';
import { drawMix as drawClusterMix, faults, type Mix as ClusterMix, pick, sample } from '../cluster/mix.ts';

export interface Mix extends ClusterMix {
  readonly replicas: 3 | 5 | 'all';
  readonly racks: number;
  readonly hasGateway: boolean;
  /** Whether the shards seem large and change their sizes, and some disks seem small. */
  readonly hasSizes: boolean;
  /** Whether the file of a list database is the base of the Raft log. */
  readonly flushes: boolean;
}

export function drawMix(prng: Prng): Mix {
  const replicas = prng.chance(0.04) ? 5 : prng.chance(0.2) ? 'all' : 3;
  const voters = replicas === 5 || prng.chance(0.08) ? 5 : 3;
  const enabled = sample<NemesisFault>(
    prng,
    faults.filter((fault) => fault !== 'diskFailing'),
    prng.between(2, 5),
  );
  const caller = pick(prng, ['hosts', 'hosts', 'gateway', 'client', 'client'] as const);
  return {
    ...drawClusterMix(prng),
    form: 'expect',
    nodes: Math.max(voters, pick(prng, [3, 3, 4, 4, 4, 5])),
    voters,
    shards: pick(prng, replicas === 3 ? [2, 2, 2, 3] : [2]),
    replicas,
    database: prng.chance(0.2) ? 'sqlite' : 'lists',
    replaceAfterMs: pick(prng, [2000, 5000]),
    sealsBootstrap: true,
    leaveQuorumWaitMs: 60_000,
    datacenters: 0,
    racks: pick(prng, [1, 1, 2, 3]),
    hasRelays: false,
    hasQuorum: false,
    hasGateway: caller === 'gateway',
    hasSizes: false,
    hasService: caller === 'client',
    flushes: prng.chance(0.5),
    isAged: prng.chance(0.6),
    // Shards quiesce with either value. The main group needs fast heartbeats, which make a seed more expensive.
    heartbeatMs: prng.chance(0.05) ? 100 : 400,
    workloads: (['locks', 'sessions'] as const).filter(() => prng.chance(0.2)),
    thinkMs: 4000,
    faultWeights: Object.fromEntries(faults.map((fault) => [fault, Number(enabled.includes(fault))])),
  };
}

/** Slow heartbeats and probes, which would otherwise take most of a seed's CPU time. */
export const timingsOf = ({ isAged, heartbeatMs }: Mix): ManagerConfigInput => ({
  raft: {
    heartbeatMs,
    electionTimeoutMinMs: 3 * heartbeatMs,
    electionTimeoutMaxMs: 4 * heartbeatMs,
    ...(isAged && { snapshotEntries: 16, logTailEntries: 4 }),
    wal: { cacheBytes: 512 },
  },
  swim: { gossipPeriodMs: 500 },
  health: { intervalMs: 30_000 },
});
