/** One seed: a cluster of storage engines goes through rounds of faults, while its callers retry. After each round it has to settle. */
import { plainEqual } from '@cluster/core/support';
import { runNemesis } from '../cluster/nemesis.ts';
import { readinessProblem, replicationProblem } from '../placement/convergence.ts';
import { invariants as placement } from '../placement/invariants.ts';
import { provide, remove } from '../placement/operations.ts';
import { type EngineFleet, keysIn } from './engine-fleet.ts';
import { invariants } from './invariants.ts';
import type { Round } from './plan.ts';
import { Retries, type Write } from './retries.ts';

const actions: Record<Round['action'], (fleet: EngineFleet) => Promise<void>> = {
  work: ({ world }) => world.wait(3000),
  restartAll: async (fleet) => {
    const { hosts, prng, world } = fleet;
    for (const host of hosts) host.kill(prng.chance(0.5));
    await world.wait(prng.exponential(500));
    for (const host of hosts) host.start();
  },
  wipeHost: async (fleet) => {
    const host = fleet.anyHost();
    host.wipe();
    await fleet.world.wait(fleet.prng.exponential(1500));
    host.start();
  },
  drain: async (fleet) => {
    const host = fleet.anyHost();
    provide(fleet, fleet.hosts.length + 1);
    await fleet.expect(placement.serves, () => readinessProblem(fleet.hosts));
    await remove(fleet, host);
    await host.shutDown();
    host.wipe();
  },
};

export async function runScenario(fleet: EngineFleet): Promise<void> {
  const { mix, world } = fleet;
  const groups = [0, ...fleet.groups];
  const settle = async (): Promise<void> => {
    for (const group of groups)
      await fleet.expect(placement.converges, () => replicationProblem(fleet, group), 180_000);
    await fleet.expect(placement.serves, () => readinessProblem(fleet.members));
    await world.wait(3000);
  };
  provide(fleet, mix.nodes);
  const retries = new Retries(fleet);
  const traffic = retries.run();
  await settle();
  fleet.isFormed = true;
  for (const { action, hasNemesis } of mix.rounds) {
    fleet.strike(action);
    await Promise.all([hasNemesis ? runNemesis(fleet.operator) : null, actions[action](fleet)]);
    await settle();
  }
  retries.isActive = false;
  await traffic;
  await world.wait(4000);
  for (const group of groups) {
    await fleet.expect(invariants.replicasEqual, () => differenceIn(fleet, group), 30_000);
    checkAcknowledged(fleet, group, retries.writes);
  }
}

function differenceIn(fleet: EngineFleet, group: number): string | null {
  const voters = fleet.votersOf(group);
  const contents = voters.map((host) => {
    const state = fleet.stateAt(host, group);
    return (
      state && [
        state.list,
        keysIn(state)
          .map(([key, value]) => key + value.join())
          .toSorted(),
      ]
    );
  });
  const at = contents.findIndex((one) => !plainEqual(one, contents[0]));
  return at < 0 ? null : `${voters[0]?.name} and ${voters[at]?.name} differ in group ${group}`;
}

function checkAcknowledged(fleet: EngineFleet, group: number, writes: readonly Write[]): void {
  const [voter] = fleet.votersOf(group);
  const list = (voter && fleet.stateAt(voter, group))?.list ?? [];
  const lost = writes.find(
    (one) => one.group === group && one.position !== undefined && list[one.position] !== one.element,
  );
  if (lost !== undefined)
    fleet.world.fail(invariants.acknowledgedKept, `${lost.element} is not at ${lost.position}`);
}
