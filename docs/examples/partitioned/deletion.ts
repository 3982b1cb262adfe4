// Deletes a replica only when the leader of its own Raft group confirms the removal. The assignment cannot decide that: after a
// restore of the manager, it may omit the very nodes that hold the data.
import type { Raft, RaftStatus } from '@cluster/raft';
import type { ManagedGroupStore } from '@cluster/raft/node';
import { replicaCount } from './placement.ts';

/** Registers a request handler on this node, and returns a function that calls it on any node. */
export type Rpc = <In, Out>(
  topic: string,
  handle: (input: In) => Promise<Out>,
) => (to: string, input: In, timeoutMs: number) => Promise<Out>;

const isMember = (id: string, { configuration: { voters, outgoing, learners } }: RaftStatus) =>
  [...voters, ...outgoing, ...learners].includes(id);

export function deletion(store: ManagedGroupStore, rpc: Rpc) {
  /** Whether a voter is healthy, and has applied all that its leader has committed. */
  const hasApplied = rpc('applied', async (leader: RaftStatus) => {
    const raft = store.get(leader.groupId);
    if (raft === undefined) return false;
    await raft.read({ timeoutMs: 2000 });
    const { log, appliedIndex, admission, repair, isLogIncomplete } = raft.status();
    const isHealthy = admission === 'member' && !repair && !isLogIncomplete;
    return isHealthy && log === leader.log && appliedIndex >= leader.commitIndex;
  });

  const confirmsRemoval = rpc('removal', async (host: RaftStatus) => {
    const raft = store.get(host.groupId);
    if (raft?.status().role !== 'leader' || isMember(host.nodeId, raft.status())) return false;
    // A partition that was bootstrapped again has another log ID, and none of the host's data.
    const hasNeverVoted = host.log === null && !host.voters.includes(host.nodeId) && !host.isLogIncomplete;
    if (!hasNeverVoted && host.log !== raft.status().log) return false;
    await raft.barrier({ timeoutMs: 2000 }); // a deposed leader cannot commit it
    const own = raft.status();
    const isCurrent = own.role === 'leader' && own.term >= host.term && own.commitIndex >= host.commitIndex;
    const isFinal = own.configurationIndex <= own.commitIndex && own.configuration.outgoing.length === 0;
    if (!isCurrent || !isFinal || isMember(host.nodeId, own)) return false;
    const applied = await Promise.all(own.voters.map((id) => hasApplied(id, own, 2500).catch(() => false)));
    return applied.filter(Boolean).length >= replicaCount;
  });

  /** Without a confirmation, the replica keeps its files. If it was stopped, the caller starts it again. */
  return async function deleteIfRemoved(raft: Raft, hosts: string[]) {
    const { groupId, voters } = raft.status();
    const ask = (id: string) => confirmsRemoval(id, raft.status(), 5000).catch(() => false);
    // The first request only finds the leader, so that a replica that is still needed keeps running.
    const candidates = [...new Set([...hosts, ...voters])];
    const leaderId = candidates[(await Promise.all(candidates.map(ask))).indexOf(true)];
    if (leaderId === undefined) return;
    // A running replica could be added again, and acknowledge writes, while the confirmation is in flight.
    await raft.stop();
    if (await ask(leaderId)) await store.delete(groupId);
  };
}
