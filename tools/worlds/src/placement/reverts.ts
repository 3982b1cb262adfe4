/** Several hosts are reverted to volume snapshots from before some moves. Together, they have a quorum of a former configuration. */
import { listsAt } from '../cluster/contents.ts';
import { appendSql } from '../cluster/list-database.ts';
import type { Machine } from '../cluster/machine.ts';
import { pick, sample } from '../cluster/mix.ts';
import { settle } from './convergence.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { mostlyOnLearners, namesOf, outlast, provide, withoutTransfers } from './operations.ts';
import { type Action, readList } from './workload.ts';

function cutOff({ world }: Fleet, hosts: readonly Machine[]): void {
  const names = hosts.map(({ name }) => name);
  world.partition([names, world.nodes.filter((name) => !names.includes(name))]);
}

/** The main group keeps its history, and so the reverted hosts can learn that they are outdated. No write may be lost. */
const revertFormerHosts: Action = async (fleet, workload) => {
  const { observer, prng, world } = fleet;
  const [group, main] = [mostlyOnLearners(fleet), fleet.votersOf(0)];
  const former = fleet
    .votersOf(group)
    .toSorted((a, b) => Number(main.includes(a)) - Number(main.includes(b)))
    .slice(0, 2);
  if (former.every((host) => main.includes(host))) return;
  const copies = former.map((host) => host.copyDisk(fleet.newDirectory()));
  fleet.strike('revertFormerHosts', `${namesOf(former)} of group ${group}`);
  for (const host of former) await outlast(fleet, host);
  await world.wait(prng.between(1000, 3000));
  fleet.note(`${namesOf(former)} are reverted`);
  observer.history = 'reverted';
  for (const copy of copies) copy.putBack();
  if (prng.chance(0.3)) cutOff(fleet, former);
  for (const host of former) host.start();
  // They may also have reached the main group, but not the current hosts of the shard.
  if (prng.chance(0.5))
    for (const { name } of former)
      for (const current of fleet.votersOf(group).filter((one) => one.name !== observer.leaderOf(0))) {
        world.cut(name, current.name);
        world.cut(current.name, name);
      }
  for (let left = 20; left > 0; left--) {
    workload.begin(group, pick(prng, former).name);
    await world.wait(prng.exponential(400));
  }
  world.perform({ type: 'calm' });
};

/**
 * Three hosts grow to six. Two of the first are reverted while the new ones are cut off, which forks the main group and the shards. The
 * writes of the accident may be lost, and only an operator can choose among the forks, so the run ends here.
 */
const revertMainVoters: Action = async (fleet, workload) => {
  const { groups, hosts: first, observer, prng, world } = fleet;
  const copies = new Map(first.map((host) => [host, host.copyDisk(fleet.newDirectory())]));
  provide(fleet, 6);
  await settle(fleet, workload);
  await withoutTransfers(fleet, workload);
  const reverted = sample(prng, first, 2);
  const intact = groups
    .map((group) => ({
      group,
      key: workload.keyOf(group),
      acknowledged: workload.acknowledgedIn(group),
      hosts: fleet.votersOf(group).filter((host) => !reverted.includes(host)),
    }))
    .filter(({ hosts }) => hosts.length >= 2);
  fleet.strike('revertMainVoters', namesOf(reverted));
  workload.abandon(...groups);
  observer.history = 'forked';
  for (const host of fleet.members) fleet.mayExit.add(host);
  for (const host of reverted) {
    host.kill(true);
    copies.get(host)?.putBack();
  }
  cutOff(fleet, first);
  for (const host of reverted) host.start();
  await world.wait(3000);
  const write = (group: number): Promise<unknown> =>
    pick(prng, reverted).call(async (manager) => {
      for (let left = pick(prng, [0, 20, 60, 60]); left > 0; left--)
        await manager.query(appendSql(0, `fork.${left}`), { group });
    });
  await Promise.all([world.wait(prng.between(5000, 15_000)), ...groups.map(write)]);
  world.heal();
  await world.wait(25_000);
  for (const { acknowledged, group, hosts, key } of intact) {
    const reader = hosts.at(-1) as Machine;
    const read = await reader.call((manager) => readList(manager, group, key));
    const lostIn = (list: readonly string[] = []): string | undefined =>
      acknowledged.find((element) => !list.includes(element));
    const keeps = (host: Machine): boolean =>
      fleet.hasSetAside(host, group) || lostIn(listsAt(fleet, host, group)[key]) === undefined;
    if (read.ok && lostIn(read.value) !== undefined)
      await fleet.fail(
        invariants.intactMajorityKept,
        `${reader.name} reads group ${group} without ${lostIn(read.value)}`,
      );
    if (!read.ok && !hosts.some(keeps))
      await fleet.fail(
        invariants.intactMajorityKept,
        `group ${group} fails, and ${namesOf(hosts)} have lost its writes`,
      );
    fleet.did(read.ok ? 'forkSurvived' : 'forkFailedSafely', `group ${group}`);
  }
};

export const reverts = { revertFormerHosts, revertMainVoters };
