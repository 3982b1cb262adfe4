/** The cluster of one seed. Each seed enables only some faults, so that rare combinations last long enough to matter (swarm testing). */
import type { Prng } from '@cluster/core';
import type { ManagerConfigInput } from '@cluster/manager';
import type { NemesisFault } from '@cluster/sim';
import { pick, sample } from '../cluster/mix.ts';

export interface Mix {
  readonly hosts: number;
  readonly voters: number;
  readonly shards: number;
  readonly replicas: 3 | 5 | 'all';
  readonly replaceAfterMs: number;
  readonly racks: number;
  readonly caller: 'hosts' | 'gateway' | 'client';
  readonly flushes: boolean;
  /** The logs are compacted early, so that new replicas need snapshots. */
  readonly compacts: boolean;
  /** Only groups with fast heartbeats quiesce, which makes a seed more expensive. */
  readonly heartbeatMs: number;
  readonly faultWeights: Partial<Record<NemesisFault, number>>;
}

const faults: readonly NemesisFault[] = [
  'crash',
  'crashAtDisk',
  'crashTwice',
  'blackout',
  'pause',
  'slow',
  'starve',
  'drift',
  'partition',
  'isolate',
  'bridge',
  'deafen',
  'cut',
  'network',
  'link',
  'diskFull',
];

export function drawMix(prng: Prng): Mix {
  const replicas = prng.chance(0.04) ? 5 : prng.chance(0.2) ? 'all' : 3;
  const voters = replicas === 5 || prng.chance(0.08) ? 5 : 3;
  const enabled = sample(prng, faults, prng.between(2, 5));
  return {
    hosts: Math.max(voters, pick(prng, [3, 3, 4, 4, 4, 5])),
    voters,
    shards: pick(prng, replicas === 3 ? [2, 2, 2, 3] : [2]),
    replicas,
    replaceAfterMs: pick(prng, [2000, 5000]),
    racks: pick(prng, [1, 1, 2, 3]),
    caller: pick(prng, ['hosts', 'hosts', 'gateway', 'client', 'client'] as const),
    flushes: prng.chance(0.5),
    compacts: prng.chance(0.6),
    heartbeatMs: prng.chance(0.05) ? 100 : 400,
    faultWeights: Object.fromEntries(faults.map((fault) => [fault, Number(enabled.includes(fault))])),
  };
}

/** Slow heartbeats and probes, which would otherwise take most of a seed's CPU time. */
export const timingsOf = ({ compacts, heartbeatMs }: Mix): ManagerConfigInput => ({
  raft: {
    heartbeatMs,
    electionTimeoutMinMs: 3 * heartbeatMs,
    electionTimeoutMaxMs: 4 * heartbeatMs,
    ...(compacts && { snapshotEntries: 16, logTailEntries: 4 }),
  },
  swim: { gossipPeriodMs: 500 },
  health: { intervalMs: 30_000 },
});
