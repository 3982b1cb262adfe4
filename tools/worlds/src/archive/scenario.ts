/** One seed: an archiving cluster goes through one or two rounds. After each the faults end, and the archive has to catch up. */
import { describeError } from '@cluster/core/support';
import { openPoint } from '@cluster/manager/internal';
import { runNemesis } from '../cluster/nemesis.ts';
import { addShards } from '../placement/add-shards.ts';
import { settle } from '../placement/convergence.ts';
import { provide } from '../placement/operations.ts';
import { actions, readAll } from './actions.ts';
import type { ArchivingFleet } from './archiving-fleet.ts';
import { Audit, storeWith } from './audit.ts';
import { invariants } from './invariants.ts';
import { Traffic } from './traffic.ts';

export async function runScenario(fleet: ArchivingFleet): Promise<void> {
  const { bucket, groups, mix, observer, world } = fleet;
  const traffic = new Traffic(fleet);
  observer.onStep = (step, _node, group) => {
    if (step === 'closed' && traffic.mayHaveLost(group)) fleet.sample(group);
  };
  if (!mix.addsShards) provide(fleet, mix.nodes);
  await Promise.all([mix.addsShards ? addShards(fleet) : null, traffic.startMain()]);
  await traffic.start();
  await settle(fleet, traffic);
  fleet.isFormed = true;
  await expectArchived(fleet);
  if (mix.clockStepMs > 0) void stepClocks(fleet);
  for (const { action, hasNemesis, store } of mix.rounds) {
    bucket.condition = store;
    traffic.busyUntilMs = world.nowMs + 12_000;
    await Promise.all([
      hasNemesis ? runNemesis(fleet.operator) : null,
      actions[action](fleet, traffic),
      world.wait(5000),
    ]);
    await settle(fleet, traffic);
    await world.wait(store === 'healthy' ? 0 : 3000);
    bucket.condition = 'healthy';
    // A call that the store has not answered takes a minute to time out.
    const rest = world.after(5000, () => (traffic.isActive = false));
    await expectArchived(fleet);
    rest.cancel();
    traffic.isActive = true;
  }
  traffic.isActive = false;
  await readAll(fleet, traffic);
  for (const group of groups) fleet.sample(group);
  fleet.disturb();
  for (const machine of fleet.members) machine.kill();
  await new Audit(fleet, traffic).run();
}

async function stepClocks(fleet: ArchivingFleet): Promise<void> {
  const { mix, prng, world } = fleet;
  for (
    await world.wait(prng.exponential(2000));
    fleet.members.length > 0;
    await world.wait(prng.exponential(5000))
  )
    fleet.stepClock(
      prng.chance(0.7) ? fleet.uploader : fleet.anyHost(),
      prng.between(0, 2 * mix.clockStepMs) - mix.clockStepMs,
    );
}

/** The latest point must soon have everything that the groups have applied by now. */
function expectArchived(fleet: ArchivingFleet): Promise<void> {
  const { bucket, groups, observer } = fleet;
  const applied = [0, ...groups].map(
    (group) => [group, observer.appliedAt(observer.leaderOf(group) ?? '', group)] as const,
  );
  return fleet.expect(
    invariants.resumes,
    async () => {
      const store = storeWith(bucket.objects);
      const timeline = observer.running(0).find(({ log }) => log !== null)?.log ?? undefined;
      try {
        const { head } = await openPoint(store, 'latest', { timeline });
        const late = applied.find(
          ([group, index]) => !head.groups.some((one) => one.group === group && one.index >= index),
        );
        return late === undefined ? null : `the latest point lacks index ${late[1]} of group ${late[0]}`;
      } catch (error) {
        return describeError(error);
      }
    },
    300_000,
  );
}
