/** Faults for a cluster of managers: each hits a role that something depends on. */
import type { Prng } from '@cluster/core';
import { leaseTtlMs, type ManagerCluster } from './manager-cluster.ts';

export interface ManagerFaultContext {
  readonly cluster: ManagerCluster;
  readonly prng: Prng;
}

export interface ManagerFault {
  readonly kind: 'managers';
  readonly description: string;
  /** How many nodes it takes. */
  readonly nodes: number;
  readonly needsNetwork: boolean;
  readonly kills?: boolean;
  /** Nodes that cannot reach each other relay through another one. */
  readonly relays?: boolean;
  round(context: ManagerFaultContext): Promise<void>;
}

const away = { ownerMs: 60_000, majorityMs: 20_000 };

/** Waits until sessions respond and transfers commit again; then a while without faults, so that backup replicas are created. */
async function recover({ cluster, prng }: ManagerFaultContext): Promise<void> {
  await cluster.writesGoOn();
  await cluster.sleep(1000 + prng.below(leaseTtlMs));
}

/** Some victims return before their node lease has expired, others long after. */
const absence = ({ cluster, prng }: ManagerFaultContext): Promise<void> =>
  cluster.sleep(prng.below(3) === 0 ? prng.below(leaseTtlMs / 2) : leaseTtlMs + prng.below(leaseTtlMs * 2));

const others = ({ nodeIds }: ManagerCluster, ...without: readonly string[]): string[] =>
  nodeIds.filter((nodeId) => !without.includes(nodeId));

const killing = (
  description: string,
  nodes: number,
  strike: (context: ManagerFaultContext) => Promise<readonly string[]>,
): ManagerFault => ({
  kind: 'managers',
  description,
  nodes,
  needsNetwork: false,
  kills: true,
  async round(context) {
    const { cluster } = context;
    const victims = await strike(context);
    await absence(context);
    cluster.say(`restarting ${victims.join(', ')}`);
    await Promise.all(victims.map((victim) => cluster.start(victim)));
    await recover(context);
  },
});

async function kill(cluster: ManagerCluster, why: string, ...victims: string[]): Promise<readonly string[]> {
  cluster.say(`SIGKILL ${victims.join(', ')}, ${why}`);
  await cluster.kill(...victims);
  return victims;
}

export const managerFaults: Readonly<Record<string, ManagerFault>> = {
  'failover-leader': killing(
    'SIGKILL of the leader, under sessions and transactions',
    3,
    async ({ cluster }) => kill(cluster, 'which leads', await cluster.leader()),
  ),
  'failover-follower': killing(
    'SIGKILL of a follower, under sessions and transactions',
    3,
    async ({ cluster, prng }) => {
      const followers = others(cluster, await cluster.leader());
      return kill(cluster, 'which follows', prng.pick(followers) as string);
    },
  ),
  'failover-coordinator': killing(
    'SIGKILL of a node that coordinates a transaction, between the last vote and the decision',
    3,
    async ({ cluster, prng }) => {
      const victim = prng.pick(cluster.nodeIds) as string;
      await cluster.killDeciding(victim);
      cluster.say(`SIGKILL ${victim}, which had all yes votes`);
      return [victim];
    },
  ),
  'failover-steward': killing(
    'SIGKILL of a node, and of the one that carries out its failover',
    5,
    async ({ cluster, prng }) => {
      const first = prng.pick(others(cluster, await cluster.controller())) as string;
      const begins = cluster.failoverBegins(first);
      await kill(cluster, 'which is to fail over', first);
      await begins;
      const controller = await cluster.controller();
      return [first, ...(await kill(cluster, `which carries out the failover of ${first}`, controller))];
    },
  ),
  'failover-two': killing(
    'SIGKILL of two nodes simultaneously, usually including the leader',
    5,
    async ({ cluster, prng }) => {
      const leader = await cluster.leader();
      const first = prng.below(3) > 0 ? leader : (prng.pick(cluster.nodeIds) as string);
      return kill(cluster, 'at once', first, prng.pick(others(cluster, first)) as string);
    },
  ),
  'failover-sleep': {
    kind: 'managers',
    description: "SIGSTOP of a session's owner for a minute",
    nodes: 3,
    needsNetwork: false,
    async round(context) {
      const { cluster } = context;
      const owner = await cluster.owner();
      cluster.say(`SIGSTOP ${owner}, which serves sessions`);
      cluster.pause(owner);
      await cluster.sleep(away.ownerMs);
      cluster.say(`SIGCONT ${owner}`);
      cluster.resume(owner);
      await recover(context);
    },
  },
  'failover-partition': {
    kind: 'managers',
    description: "a session's owner on the minority side of a partition",
    nodes: 3,
    needsNetwork: true,
    async round(context) {
      const { cluster } = context;
      const { network } = cluster;
      if (network === null) throw new Error('This fault requires network namespaces.');
      const owner = await cluster.owner();
      cluster.say(`partition: ${owner}, which serves sessions | ${others(cluster, owner).join(', ')}`);
      for (const other of others(cluster, owner))
        await Promise.all([network.cut(owner, other), network.cut(other, owner)]);
      await absence(context);
      cluster.say('healing the network');
      await network.heal();
      await recover(context);
    },
  },
  'relay-link': {
    kind: 'managers',
    description: 'one link silently drops all packets: its ends continue through a relay',
    nodes: 5,
    needsNetwork: true,
    relays: true,
    async round(context) {
      const { cluster, prng } = context;
      const { network } = cluster;
      if (network === null) throw new Error('This fault requires network namespaces.');
      const a = prng.pick(cluster.nodeIds) as string;
      const b = prng.pick(others(cluster, a)) as string;
      await cluster.callEachOther(a, b);
      cluster.say(`cut: ${a} – ${b}`);
      await Promise.all([network.cut(a, b), network.cut(b, a)]);
      const relayedMs = await cluster.callEachOther(a, b);
      cluster.say(`they call each other again after ${Math.round(relayedMs)} ms`);
      await cluster.sleep(prng.below(10_000));
      await network.heal();
      const directMs = await cluster.connectionsAreDirect();
      cluster.say(`healed, and all connections are direct after ${Math.round(directMs)} ms`);
      await recover(context);
    },
  },
  'failover-majority': {
    kind: 'managers',
    description: 'SIGSTOP of a majority for 20 s: quorum is lost',
    nodes: 3,
    needsNetwork: false,
    async round(context) {
      const { cluster, prng } = context;
      const victims = others(cluster, prng.pick(cluster.nodeIds) as string);
      cluster.say(`SIGSTOP ${victims.join(', ')}`);
      for (const victim of victims) cluster.pause(victim);
      await cluster.sleep(away.majorityMs);
      cluster.say(`SIGCONT ${victims.join(', ')}`);
      for (const victim of victims) cluster.resume(victim);
      await recover(context);
    },
  },
};
