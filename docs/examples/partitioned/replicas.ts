// The replicas on one node. Each is a Raft group with its own LevelDB, and follows its placement.
import { ClusterError, type ClusterNetworkManager } from '@cluster/manager/node';
import type { MemberChange, Raft, RaftConfigInput } from '@cluster/raft';
import type { ManagedGroupStore } from '@cluster/raft/node';
import { leveldb } from '../leveldb/leveldb.ts';
import { deletion, type Rpc } from './deletion.ts';
import { encode, isSettled, partitionOf, type Placement } from './placement.ts';

export type Request = [statement: 'GET', key: string] | [statement: 'PUT', key: string, value: string];

export function replicas(
  manager: ClusterNetworkManager,
  store: ManagedGroupStore,
  rpc: Rpc,
  settings: Partial<RaftConfigInput>,
) {
  const { nodeId } = manager;
  const databases = new Map<number, ReturnType<typeof leveldb>>();
  const deleteIfRemoved = deletion(store, rpc);
  const stateOf = async (groupId: number) =>
    (await store.list()).find((group) => group.groupId === groupId)?.state;
  const stateAt = rpc('state', stateOf);

  /** Starts, leads or deletes the local replica. A stored replica runs even if the placement omits it, because its group may need it. */
  async function follow(placement: Placement) {
    const { groupId, wanted, voters, hosts } = placement;
    const isHost = hosts.includes(nodeId);
    const raft = store.get(groupId);
    if (raft?.status().role === 'leader') return lead(raft, placement);
    if (raft !== undefined) return isHost ? undefined : deleteIfRemoved(raft, hosts);
    const state = await stateOf(groupId);
    if (!isHost && state !== 'stopped') return;
    if (state === 'deleted') await store.delete(groupId); // finishes a deletion that has failed
    // Only a new partition is bootstrapped. Any other replica has its stored configuration, or waits to be added.
    if (!isHost || voters.length > 0 || (await existsElsewhere(placement))) return start(groupId, []);
    await start(groupId, wanted).catch((error: unknown) => {
      const hasExisted =
        ClusterError.is(error) && ['RAFT_GROUP_DELETED', 'RAFT_VOTERS_DIFFER'].includes(error.code);
      if (!hasExisted) throw error;
      return start(groupId, []);
    });
  }

  /** An assignment that was lost, or restored from its first moments, lists an existing partition as new. */
  async function existsElsewhere({ groupId, wanted }: Placement) {
    const others = manager.getAliveMembers().filter(({ id }) => !wanted.includes(id));
    const states = await Promise.all(others.map(({ id }) => stateAt(id, groupId, 5000)));
    return states.some((state) => state !== undefined);
  }

  async function start(groupId: number, voters: string[]) {
    const database = leveldb(store.directoryOf(groupId));
    databases.set(groupId, database);
    await store.start(
      { ...settings, nodeId, groupId, voters },
      { channel: manager.raftChannel(groupId), stateMachine: database.stateMachine },
    );
  }

  /** Takes one step towards the wanted members: stage, wait for the promotion, remove, confirm. */
  async function lead(raft: Raft, placement: Placement) {
    const { groupId, version, wanted } = placement;
    const { configuration, commitIndex, followers } = raft.status();
    const { voters, learners } = configuration;
    const arePromoted = wanted.every((id) => voters.includes(id));
    const missing = wanted.filter((id) => !voters.includes(id) && !learners.includes(id));
    // A voter is removed only after its replacement votes. The learner of a cancelled move is removed immediately.
    const surplus = [...learners, ...(arePromoted ? voters : [])].filter((id) => !wanted.includes(id));
    const changes = [
      ...missing.map((id): MemberChange => ({ nodeId: id, becomes: 'staged' })),
      ...surplus.map((id): MemberChange => ({ nodeId: id, becomes: 'removed' })),
    ];
    // Each node leads its share. A leader that is about to be removed transfers its leadership first.
    const preferred = followers.find((follower) => follower.nodeId === wanted[groupId % wanted.length]);
    if (arePromoted && preferred && preferred.heardMsAgo < 300 && preferred.matchIndex >= commitIndex)
      await raft.transferLeadership(preferred.nodeId);
    else if (changes.length > 0) await raft.changeMembers(changes);
    else if (arePromoted && !isSettled(placement)) {
      await raft.barrier(); // proves that this configuration is committed, and that this node is not a deposed leader
      if (raft.status().configuration !== configuration) return;
      await manager.propose(encode([{ ...placement, version: version + 1, voters: wanted, hosts: wanted }]));
    }
  }

  /** Returns undefined if this node cannot serve the key now. Nothing was written then. */
  async function serve([statement, ...params]: Request) {
    const groupId = partitionOf(params[0]);
    const [raft, database] = [store.get(groupId), databases.get(groupId)];
    if (!raft?.status().voters.includes(nodeId) || database === undefined) return undefined;
    if (statement === 'GET') {
      await raft.read();
      return (await database.read(statement, params, AbortSignal.timeout(5000))).rows;
    }
    const command = database.encodeWrite(statement, params);
    return database.decodeResult((await raft.proposeExactlyOnce(command, { timeoutMs: 10_000 })).result).rows;
  }

  return { follow, serve };
}
