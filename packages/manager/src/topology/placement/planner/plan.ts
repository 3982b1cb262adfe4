/**
 * Plans the moves of placed shards, as a pure function of the hosts' reports. It finishes or cancels the moves in flight. Then it repairs,
 * drains, spreads and balances, in that order. No plan can lose data: each shard's leader decides when a voter may go.
 */
import { crowdingWith } from '../../../replication/targets/spread.ts';
import {
  cheapest,
  type ClusterView,
  costOfAdding,
  isIdle,
  Layout,
  movesPerHostMax,
  type ShardView,
} from './layout.ts';
import { rebalance } from './rebalance.ts';

/** `moves` includes those in flight. */
export type Plan = Pick<Layout, 'moves' | 'waits'>;

export const isSameSet = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((id) => b.includes(id));

const isDown = ({ faults }: ShardView, id: string): boolean =>
  (faults.get(id)?.severity ?? 'unfit') !== 'unfit';

/** The best `replicas` of these members. If too few are up, none can be removed, so all stay. */
function targetAmong(
  layout: Layout,
  shard: ShardView,
  replicas: number,
  members: readonly string[],
  preferred: readonly string[],
): readonly string[] {
  let voters = members.filter((id) => !isDown(shard, id));
  if (voters.length < replicas) return members;
  for (let surplus = voters.length - replicas; surplus > 0; surplus--) {
    const dropped = layout.mostDispensable(shard, voters, preferred);
    voters = voters.filter((id) => id !== dropped);
  }
  return voters;
}

/** A move in flight shows as a target, a learner or a surplus voter, so a new planner finds it too. */
function finishOrCancel(layout: Layout, shard: ShardView, replicas: number): void {
  const { faults, group, learners, previous, target } = shard;
  const incoming = layout.hostsOf(
    [...new Set([...learners, ...(target ?? [])])].filter((id) => !shard.voters.includes(id)),
  );
  const cancelled = incoming.filter(({ id, mustLeave }) => mustLeave || isDown(shard, id));
  const members = [
    ...shard.voters,
    ...incoming.filter((host) => !cancelled.includes(host)).map(({ id }) => id),
  ];
  const voters = targetAmong(layout, shard, replicas, members, target ?? previous?.voters ?? []);
  // Raft promotes a learner that has stored its snapshot, so the new replica may have its vote before it fails to install that.
  const newcomer = layout.hostsOf([previous?.reason === 'cancel' ? previous.from : (previous?.to ?? null)]);
  const lost = cancelled[0] ?? newcomer.find(({ id }) => isDown(shard, id) && !voters.includes(id));
  if (lost !== undefined) {
    layout.add(shard, { voters, from: lost.id, to: null, reason: 'cancel' });
    const problem = lost.mustLeave ? `${lost.id} is being drained` : (faults.get(lost.id)?.reason ?? '');
    layout.waits.set(group, { reason: 'cancel', problem });
    lost.reservation ??= problem;
  } else if (
    incoming.length > 0 ||
    !isSameSet(voters, shard.voters) ||
    !isSameSet(voters, target ?? voters)
  ) {
    const from = members.find((id) => !voters.includes(id)) ?? null;
    const to = voters.find((id) => !shard.voters.includes(id)) ?? null;
    const reason = shard.voters.length < replicas ? 'repair' : 'finish';
    layout.add(
      shard,
      previous && isSameSet(previous.voters, voters) ? previous : { voters, from, to, reason },
    );
  }
}

/**
 * Adds a voter to those that stay. Among the hosts that spread the shard equally well, it takes one that can begin now.
 * @returns whether the move waits only for other moves.
 */
function addVoter(
  layout: Layout,
  shard: ShardView,
  replicas: number,
  staying: readonly string[],
  reason: 'repair' | 'drain',
): boolean {
  const others = layout.hostsOf(staying).filter(({ mustLeave }) => !mustLeave);
  const candidates = layout.hosts.filter(({ id, mustLeave }) => !mustLeave && !shard.voters.includes(id));
  const to = cheapest(
    candidates.filter((host) => layout.obstacle(shard, host, false) === null),
    (host) => [
      crowdingWith(others, host),
      Number(!layout.keepsHeadroom(shard, host)),
      Number(!isIdle(host)),
      costOfAdding(host, layout.weightOf(shard)),
    ],
  );
  if (to === undefined) {
    const obstacles = candidates.slice(0, 3).map((host) => layout.obstacle(shard, host, false));
    const problem = obstacles.join('; ') || `too few hosts for ${replicas} replicas: start another node`;
    layout.waits.set(shard.group, { reason, problem });
    return false;
  }
  const voters = targetAmong(layout, shard, replicas, [...shard.voters, to.id], [...staying, to.id]);
  const from = shard.voters.find((id) => !voters.includes(id)) ?? null;
  const busy = [to, layout.sourceOf(shard, from)].find((host) => host !== undefined && !isIdle(host));
  if (busy === undefined) layout.add(shard, { voters, from, to: to.id, reason });
  else
    layout.waits.set(shard.group, {
      reason,
      problem: `${busy.id} is at its limit of ${movesPerHostMax} concurrent moves`,
    });
  return busy !== undefined;
}

export function plan(view: ClusterView): Plan {
  const { replicas, shards } = view;
  const layout = new Layout(view);
  const unplanned = (): ShardView[] =>
    shards.filter(({ group }) => !layout.moves.has(group) && !layout.waits.has(group));
  const leavingOf = ({ voters }: ShardView): string[] =>
    layout.hostsOf(voters).flatMap(({ id, mustLeave }) => (mustLeave ? id : []));
  const soundOf = (shard: ShardView): string[] =>
    shard.voters.filter(
      (id) =>
        shard.faults.get(id)?.severity !== 'failed' && !(isDown(shard, id) && leavingOf(shard).includes(id)),
    );

  for (const shard of shards) {
    const reason = leavingOf(shard).length > 0 ? 'drain' : 'repair';
    if (shard.leaderId !== null) finishOrCancel(layout, shard, replicas);
    else if (shard.previous !== null) layout.add(shard, shard.previous);
    else layout.waits.set(shard.group, { reason, problem: 'the shard has no reachable leader' });
  }

  let isQueued = false;
  const degraded = unplanned().filter((shard) => soundOf(shard).length < replicas);
  for (const shard of degraded.toSorted((a, b) => soundOf(a).length - soundOf(b).length))
    if (addVoter(layout, shard, replicas, soundOf(shard), 'repair')) isQueued = true;

  for (const shard of unplanned()) {
    const leaving = leavingOf(shard);
    const staying = shard.voters.filter((id) => !leaving.includes(id));
    const fault = staying.map((id) => shard.faults.get(id)).find((one) => one !== undefined);
    if (leaving.length === 0) {
      if (fault?.severity === 'down')
        layout.waits.set(shard.group, {
          reason: 'repair',
          problem: `${fault.reason}, and shards.replaceAfterMs has not elapsed`,
        });
    } else if (fault !== undefined) layout.waits.set(shard.group, { reason: 'drain', problem: fault.reason });
    else if (addVoter(layout, shard, replicas, staying, 'drain')) isQueued = true;
  }

  // Optional moves must not take the turn of a repair or a drain.
  if (!isQueued)
    rebalance(layout, new Set(unplanned().filter(({ faults }) => faults.size === 0)), view.isInMaintenance);
  return layout;
}
