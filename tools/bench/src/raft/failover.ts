/** How long writes stop when a leader is lost: by SIGKILL, which closes its connections, and by a network that goes silent. */
import { setTimeout as sleep } from 'node:timers/promises';
import { makeNetwork, type Network, whyNoNamespaces } from '@cluster/nemesis';
import type { Remote } from '@cluster/programs';
import type { Say } from '../measure.ts';
import type { Attempts } from './client-program.ts';
import { type RestartableCluster, serverNames } from './clusters.ts';
import type { FailoverTimes, Loss, StoreName } from './rows.ts';

export interface FailoverScene {
  readonly clusters: ReadonlyMap<StoreName, RestartableCluster>;
  readonly client: Remote;
  readonly end: () => Promise<void>;
}

export interface FailoverOptions {
  readonly trials: number;
  readonly say: Say;
  /** Starts the clusters and the client; without a network, on loopback. */
  readonly stage: (network?: Network) => Promise<FailoverScene>;
}

export const clientHost = 'client';
const attemptEveryMs = 10;
const giveUpMs = 15_000;
/** A restarted server gets time to settle. */
const settleMs = 500;
/** The lost leader stays unreachable until every timeout has expired. */
const silenceMs = 1500;

/** @returns the times of both kinds, and why one could not be measured here. */
export async function measureFailover(
  options: FailoverOptions,
): Promise<{ readonly times: FailoverTimes; readonly skipped: string | null }> {
  const times = new Map<Loss, ReadonlyMap<StoreName, readonly number[]>>();
  times.set('killed', await trials('killed', options, killed));
  const skipped = whyNoNamespaces();
  if (skipped !== null) return { times, skipped };
  const network = await makeNetwork(serverNames);
  const removed = (): void => network.remove();
  process.once('exit', removed);
  try {
    times.set('silent', await trials('silent', options, silenced(network), network));
  } finally {
    network.remove();
    process.off('exit', removed);
  }
  return { times, skipped };
}

/** Loses a leader and brings it back. @returns how long until a write was accepted. */
type Trial = (
  cluster: RestartableCluster,
  leader: string,
  firstAccepted: () => Promise<number>,
) => Promise<number>;

async function trials(
  loss: Loss,
  { trials: count, say, stage }: FailoverOptions,
  lose: Trial,
  network?: Network,
): Promise<ReadonlyMap<StoreName, readonly number[]>> {
  const { clusters, client, end } = await stage(network);
  const times = new Map<StoreName, number[]>([...clusters.keys()].map((name) => [name, []]));
  for (let trial = 0; trial < count; trial++) {
    const took: string[] = [];
    for (const [name, cluster] of clusters) {
      const leader = await cluster.leader();
      await sleep(settleMs);
      const servers = serverNames.filter((server) => server !== leader);
      const attempts: Attempts = { store: name, servers, everyMs: attemptEveryMs, giveUpMs };
      const ms = await lose(cluster, leader, () => client.call('firstAccepted', attempts));
      times.get(name)?.push(ms);
      took.push(`${name} ${ms.toFixed(0)} ms`);
    }
    say(`failover ${trial + 1} of ${count}, leader ${loss}: ${took.join(', ')}`);
  }
  await end();
  return times;
}

const now = (): number => performance.timeOrigin + performance.now();

const killed: Trial = async (cluster, leader, firstAccepted) => {
  const lostMs = now();
  const gone = cluster.kill(leader);
  const acceptedMs = await firstAccepted();
  await gone;
  await cluster.restart(leader);
  return acceptedMs - lostMs;
};

const silenced =
  (network: Network): Trial =>
  async (_cluster, leader, firstAccepted) => {
    const others = [...serverNames, clientHost].filter((member) => member !== leader);
    // The directions are cut one after the other: count from the first cut that the other nodes can notice.
    const lostMs = now();
    await Promise.all(others.map((other) => network.cut(leader, other)));
    const cuts = Promise.all(others.map((other) => network.cut(other, leader)));
    const acceptedMs = await firstAccepted();
    await cuts;
    await sleep(silenceMs);
    await network.heal();
    return acceptedMs - lostMs;
  };
