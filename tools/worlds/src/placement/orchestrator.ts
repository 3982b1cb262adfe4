/** Operators who know only readiness and graceful stops, as an autoscaling group or a StatefulSet does. They never ask where a shard is. */
import type { Machine } from '../cluster/machine.ts';
import { pick } from '../cluster/mix.ts';
import { readinessProblem } from './convergence.ts';
import { readSaved, recoverOnline } from './disasters.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { mostlyOnLearners, namesOf, remove, weakestMargin, withoutTransfers } from './operations.ts';
import type { Action } from './workload.ts';

/** After this time, a rollout gives up on a host that is not ready. */
const progressDeadlineMs = 20_000;

/** Waits until all hosts are ready, stops one gracefully, and discards its disk. */
async function retire(fleet: Fleet, host: Machine): Promise<void> {
  const { mix, prng, world } = fleet;
  await fleet.expect(invariants.serves, () => readinessProblem(fleet.hosts));
  await world.wait(pick(prng, [0, 1000, 5000]));
  const beganMs = world.nowMs;
  fleet.note(`${host.name} gets SIGTERM`);
  await host.shutDown();
  host.wipe();
  const tookMs = Math.round(world.nowMs - beganMs);
  if (weakestMargin(fleet) < 0)
    await fleet.fail(invariants.quorumKept, `${host.name} has left after ${tookMs} ms, and is discarded`);
  if (tookMs >= mix.leaveQuorumWaitMs)
    await fleet.fail(invariants.leavePermitted, `${host.name} has waited for ${tookMs} ms`);
}

/** Replaces every machine in turn. The removals at the end only save the wait for the last repair. */
const refreshInstances: Action = async (fleet) => {
  const retired = fleet.prng.shuffle(fleet.hosts);
  fleet.strike('refreshInstances');
  for (const host of retired) {
    fleet.add({}).start();
    await retire(fleet, host);
  }
  for (const host of retired) await remove(fleet, host);
};

const scaleDown: Action = async (fleet) => {
  const retired = fleet.prng.shuffle(fleet.hosts).slice(fleet.mix.voters);
  fleet.strike('scaleDown', namesOf(retired));
  for (const host of retired) await retire(fleet, host);
  for (const host of retired) await remove(fleet, host);
};

/** @returns the host at which the rollout has stopped, if any. */
async function rollOut(fleet: Fleet): Promise<Machine | undefined> {
  for (const host of fleet.prng.shuffle(fleet.hosts)) {
    await host.shutDown();
    const last = fleet.groups.find((group) =>
      fleet.hosts.every((other) => fleet.observer.appliedAt(other.name, group) === 0),
    );
    if (last !== undefined)
      await fleet.fail(
        invariants.lastCopyKept,
        `it wipes ${host.name}, which has the last one of group ${last}`,
      );
    fleet.note(`${host.name} gets a new volume`);
    host.wipe();
    host.start();
    const isReady = await fleet.operator.until(progressDeadlineMs, async () =>
      (await readinessProblem([host])) === null ? true : null,
    );
    if (isReady === null) return host;
  }
  return undefined;
}

/** Every host gets an empty volume in turn, just after one has died. If the rollout stops, the shards are recovered, and have lost nothing. */
const rollOutEmptyVolumes: Action = async (fleet, workload) => {
  const { groups, observer, prng, world } = fleet;
  const learners = fleet.votersOf(mostlyOnLearners(fleet)).filter((one) => !fleet.votersOf(0).includes(one));
  const dead = prng.pick(learners);
  if (dead === undefined) return;
  await withoutTransfers(fleet, workload);
  fleet.strike('rollOutEmptyVolumes', `${dead.name} has died`);
  dead.wipe();
  await world.wait(3000);
  const stuck = await rollOut(fleet);
  if (stuck !== undefined) {
    const lost = groups.filter((group) =>
      [dead, stuck].every(({ name }) => observer.votersOf(group).includes(name)),
    );
    fleet.did('rolloutStopped', `at ${stuck.name}, for the groups ${lost.join()}`);
    if (lost.length === 0)
      await fleet.fail(invariants.serves, (await readinessProblem([stuck])) ?? 'it was late');
    const others = fleet.members.filter((one) => one !== stuck);
    await fleet.expect(invariants.failsAlone, () => readinessProblem(others), 20_000);
    for (const group of lost) {
      const source = { group, key: workload.keyOf(group), list: [] };
      const acknowledged = workload.acknowledgedIn(group);
      workload.abandon(group);
      await recoverOnline(fleet, group, {});
      const found = await readSaved(fleet, invariants.recoveryComplete, source);
      const missing = acknowledged.find((element) => !found.includes(element));
      if (missing !== undefined)
        await fleet.fail(invariants.appliedOnce, `group ${group} has lost ${missing}`);
      observer.expectSameLog(group);
      workload.resume(group);
    }
  }
  workload.hasTransfers = true;
  await remove(fleet, dead);
};

export const orchestrations = { refreshInstances, scaleDown, rollOutEmptyVolumes };
