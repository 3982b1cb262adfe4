/** A simulated cluster with a node of each role. */
import { decode, encode } from '@cluster/sim/testing';
import { type Manager, SimulatedCluster } from '../simulated-cluster.ts';

export const voters = ['n1', 'n2', 'n3'] as const;
/** The node that tests call for each role. */
export const roles = { voter: 'n2', learner: 'learner', spare: 'spare', gateway: 'gateway' } as const;
const automatic = { voters: { expect: 3 } } as const;

/** Each call of a session returns how many it has had. A request with a body is also emitted as an event. */
export function serveCounters(manager: Manager): void {
  manager.sessions.serve((_id, state) => {
    let count = state === null ? 0 : Number(decode(state));
    return {
      handle: (request, { emit }) => {
        if (request.length > 0) emit(request);
        return encode(String(++count));
      },
      save: () => encode(String(count)),
    };
  });
}

export async function clusterWithEveryRole(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...voters, 'learner', 'spare', 'gateway');
  const join = cluster.seeds(...voters);
  for (const name of voters) await cluster.start(name, { ...automatic, join });
  await cluster.until('three voters', () => voters.every((name) => cluster.voters(name) === voters.join()));
  await cluster.start('spare', { ...automatic, join });
  await cluster.start('gateway', { voters: [...voters], join });
  await cluster.start('learner', { voters: [], join });
  await cluster.until('all have joined', () => cluster.at('n1').getAliveMembers().length === 6);
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'learner' }, { voter: false }));
  for (const name of [...voters, 'learner', 'spare', 'gateway']) serveCounters(cluster.at(name));
  await cluster.world.pass(5000);
  return cluster;
}

/** Adds 1 to the key in the main database and in the shard, atomically. */
export const addToBoth = (manager: Manager, key: string, timeoutMs = 10_000): Promise<void> =>
  manager.transactions.run(
    async (transaction) => {
      await transaction.query(`ADD ${key} 1`);
      await transaction.query(`ADD ${key} 1`, { participant: 'stock' });
    },
    { timeoutMs },
  );

/** The node that leads a Raft group. */
export function leaderOf(cluster: SimulatedCluster, group: number): string {
  const leader = voters.find(
    (name) =>
      cluster.world.isUp(name) &&
      cluster.at(name).prometheus().includes(`cluster_raft_is_leader{group="${group}"} 1`),
  );
  if (leader === undefined) throw new Error(`Raft group ${group} has no leader.`);
  return leader;
}
