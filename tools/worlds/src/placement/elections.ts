/** Hundreds of elections while a host is down. It then returns with its disk intact, and the shards need it for their quorum. */
import { pick, sample } from '../cluster/mix.ts';
import type { Machine } from '../cluster/machine.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { withoutTransfers } from './operations.ts';
import { type Action, readList } from './workload.ts';

const epochsMin = 64;

/** Learns which epoch follows which, and finds a replica whose epochs are not a contiguous suffix of that chain. */
function gapFinder({ observer }: Fleet, group: number): () => string | null {
  /** By ID: the epoch before it, when it was first seen. Null: it is the first. */
  const previous = new Map<number, number | null>();
  return () => {
    for (const raft of observer.rafts(group)) {
      const { epochs } = raft.replica.core.lineage;
      for (const [at, { id, term }] of epochs.entries()) {
        const before = epochs[at - 1]?.id ?? null;
        if (!previous.has(id)) previous.set(id, before);
        if (previous.get(id) !== before && (at > 0 || epochs.length < epochsMin))
          return `${raft.status().nodeId} lacks the epoch before term ${term} of group ${group}, and has ${epochs.length}`;
      }
    }
    return null;
  };
}

/** Most elections are leadership transfers, which take the least time. Some follow a crash. */
async function elect(fleet: Fleet, group: number, times: number, check: () => Promise<void>): Promise<void> {
  const { observer, prng, world } = fleet;
  const termOf = (): number => Math.max(0, ...observer.running(group).map(({ term }) => term));
  for (const last = termOf() + times; termOf() < last; await world.wait(prng.between(20, 60))) {
    const leader = observer.rafts(group).find((raft) => raft.status().role === 'leader');
    if (leader === undefined) continue;
    const { nodeId } = leader.status();
    const successor = fleet.votersOf(group).find(({ name }) => name !== nodeId);
    await check();
    if (prng.chance(0.01)) {
      world.perform({ type: 'crash', node: nodeId, keepsMemory: prng.chance(0.5) });
      await world.wait(prng.between(200, 2000));
      world.perform({ type: 'restart', node: nodeId });
    } else if (successor !== undefined)
      leader.transferLeadership(successor.name, { timeoutMs: 1000 }).catch(() => undefined);
  }
}

const missElections: Action = async (fleet, workload) => {
  const { groups, observer, prng, world } = fleet;
  const group = pick(prng, groups);
  const [away, lost] = sample(prng, fleet.votersOf(group), 2) as [Machine, Machine];
  const [findGap, times] = [gapFinder(fleet, group), pick(prng, [70, 200, 200, 300, 600])];
  const check = async (): Promise<void> => {
    const gap = findGap();
    if (gap !== null) await fleet.fail(invariants.epochsContiguous, gap);
  };
  await withoutTransfers(fleet, workload);
  fleet.strike('missElections', `${away.name} misses ${times} of group ${group}`);
  // It may have the last entries of a log that is pruned already.
  await elect(fleet, group, pick(prng, [0, 0, 70]), check);
  away.kill(prng.chance(0.5));
  await elect(fleet, group, times, check);
  lost.kill(prng.chance(0.5));
  await world.wait(prng.between(0, 5000));
  observer.allowsSetAside = true;
  away.start();
  for (const one of groups)
    await fleet.expect(invariants.wayOut, async () => {
      const read = await away.call((manager) => readList(manager, one, workload.keyOf(one)));
      return read.ok ? null : `group ${one} at ${away.name}: ${read.error}`;
    });
  observer.allowsSetAside = false;
  await check();
  lost.start();
  await fleet.expect(invariants.epochsContiguous, () => {
    const counts = observer.rafts(group).map((raft) => raft.replica.core.lineage.epochs.length);
    return (
      findGap() ?? (Math.max(...counts) > epochsMin ? `the replicas keep ${counts.join()} epochs` : null)
    );
  });
  workload.hasTransfers = true;
};

export const elections = { missElections };
