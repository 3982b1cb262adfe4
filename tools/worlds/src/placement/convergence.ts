/** What must hold once the faults have ended. */
import { listsAt } from '../cluster/contents.ts';
import type { Machine } from '../cluster/machine.ts';
import { pick } from '../cluster/mix.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import type { Action } from './workload.ts';

export const controlStoreGroup = 2;

/** Why a group is not fully replicated on running hosts; null if it is. */
export function replicationProblem(fleet: Fleet, group: number): string | null {
  const { groups, mix, observer, replicas } = fleet;
  const [voters, running] = [observer.votersOf(group), observer.running(group)];
  const isPlaced = replicas !== 'all' && groups.includes(group);
  const has = `group ${group} has the voters [${voters.join()}]`;
  if (voters.length !== (isPlaced ? replicas : mix.voters)) return has;
  if (!isPlaced && !observer.votersOf(0).every((id) => voters.includes(id)))
    return `${has}, unlike the main group`;
  const leader = running.find(({ nodeId, role }) => role === 'leader' && voters.includes(nodeId));
  if (leader === undefined) return `${has}, and no leader`;
  const lagging = voters.find((id) => {
    const status = running.find(({ nodeId }) => nodeId === id);
    return (
      status?.admission !== 'member' ||
      status.isLogIncomplete === true ||
      status.term !== leader.term ||
      status.appliedIndex < leader.configurationIndex ||
      leader.readmitting.includes(id)
    );
  });
  if (lagging !== undefined) return `${has}, but ${lagging} is down or has not caught up`;
  if (!isPlaced) return null;
  const surplus = observer.membersOf(group).find((id) => !voters.includes(id));
  if (surplus !== undefined) return `${has}, and also the member ${surplus}`;
  const orphan = fleet.members.find((host) => !voters.includes(host.name) && fleet.hasFilesOf(host, group));
  return orphan === undefined ? null : `${has}, but ${orphan.name} has files of it`;
}

/** Without racks to spread over or sizes to weigh, no host has two replicas more than another. */
function balanceProblem({ groups, hosts, mix, observer, replicas }: Fleet): string | null {
  if (replicas === 'all') return null;
  const outsider = hosts.find(({ name }) => !observer.membersOf(0).includes(name));
  if (outsider !== undefined) return `${outsider.name} is not a member of the main group`;
  if (mix.racks > 1 || mix.hasSizes) return null;
  const voters = groups.flatMap((group) => observer.votersOf(group));
  const counts = hosts.map(({ name }) => voters.filter((id) => id === name).length);
  return Math.max(...counts) - Math.min(...counts) > 1
    ? `the hosts have ${counts.join(', ')} replicas`
    : null;
}

function placementProblem(fleet: Fleet): string | null {
  for (const group of [0, controlStoreGroup, ...fleet.groups]) {
    const problem = replicationProblem(fleet, group);
    if (problem !== null) return problem;
  }
  return balanceProblem(fleet);
}

export async function readinessProblem(nodes: readonly Machine[]): Promise<string | null> {
  for (const { call, name } of nodes) {
    const result = await call((manager) => manager.healthCheck());
    if (!result.ok) return result.error;
    if (!result.value.ready) return `${name} is not ready: ${result.value.reasons.join('; ')}`;
  }
  return null;
}

/** Waits until the shards are where they belong, and serve. */
export const settle: Action = async (fleet, workload) => {
  const { groups, prng, world } = fleet;
  await fleet.expect(invariants.converges, () => placementProblem(fleet), 180_000);
  await fleet.expect(invariants.serves, () => readinessProblem(fleet.members));
  for (const group of groups) {
    await fleet.expect(invariants.serves, async () => {
      const caller = pick(prng, workload.callers);
      const result = await caller.call(
        () => workload.append(caller, group).then(() => workload.read(caller, group)),
        60_000,
      );
      return result.ok ? null : `group ${group} at ${caller.name}: ${result.error}`;
    });
  }
  await workload.check();
  fleet.calmSinceMs ??= world.nowMs + 1000;
  fleet.note('the cluster has settled');
};

/** The end of a run: every caller reads every shard, the moves have stopped, and the replicas are equal and quiescent. */
export const finish: Action = async (fleet, workload) => {
  const { groups, observer, world } = fleet;
  await fleet.operator.expectClientsServed();
  workload.isActive = fleet.operator.clients.isActive = false;
  const coordinator = fleet.anyHost();
  await fleet.expect(invariants.serves, async () => {
    const result = await coordinator.call(
      () => workload.transfer(coordinator.process as NodeProcess, groups),
      60_000,
    );
    return result.ok ? null : `a transfer at ${coordinator.name}: ${result.error}`;
  });
  for (const caller of workload.callers)
    await fleet.expect(invariants.serves, async () => {
      const result = await caller.call(
        () => Promise.all(groups.map((group) => workload.read(caller, group))),
        60_000,
      );
      return result.ok ? null : `a read at ${caller.name}: ${result.error}`;
    });
  await fleet.sizes?.expectSettled();
  const quietMs = fleet.prng.chance(0.05) ? 20_000 : 3000;
  await fleet.expect(invariants.movesStop, () =>
    world.nowMs - observer.changedAtMs < quietMs
      ? 'the shards still change their members'
      : placementProblem(fleet),
  );
  for (const group of groups)
    await fleet.expect(invariants.replicasEqual, () => {
      const contents = new Set(
        fleet.votersOf(group).map((host) => JSON.stringify(listsAt(fleet, host, group))),
      );
      return contents.size === 1 ? null : `group ${group} has ${[...contents].join(' and ')}`;
    });
  for (const group of groups)
    await fleet.expect(invariants.quiesces, () => {
      const active = observer.activeVoters(group);
      return active.length === 0 ? null : `group ${group} is active at ${active.join()}`;
    });
  for (const { call, name } of observer.history === 'single' ? fleet.hosts : []) {
    const health = await call((manager) => manager.healthCheck());
    const fork = health.ok ? health.value.checks.find((one) => one.name === 'forks' && !one.ok) : undefined;
    if (fork !== undefined) await fleet.fail(invariants.forksReal, `${name}: ${JSON.stringify(fork)}`);
  }
  await workload.check();
};
