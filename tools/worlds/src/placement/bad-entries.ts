/** An entry of one shard that ends the process or never ends, and the operator's way out of it. */
import { appendSql } from '../cluster/list-database.ts';
import { pick } from '../cluster/mix.ts';
import { readinessProblem } from './convergence.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { withoutTransfers } from './operations.ts';
import { type Action, readList } from './workload.ts';

/** The workload never uses this list. */
const key = 1;
const quietMs = 8000;

/** Kills a host, which its supervisor then starts again. */
function crash(fleet: Fleet, name: string, keepsMemory: boolean): void {
  const { prng, world } = fleet;
  fleet.disturb();
  world.perform({ type: 'crash', node: name, keepsMemory });
  world.after(prng.between(200, 2000), () => world.perform({ type: 'restart', node: name }));
}

/** Follows the manual. It waits for a plan that revokes nobody, so no acknowledged write may be lost. @returns whether it is known to have skipped. */
async function skip(fleet: Fleet, group: number, skipEntry: number): Promise<boolean> {
  const { observer, prng, world } = fleet;
  let [isAttempted, isSkipped, faults] = [false, false, pick(prng, [0, 1, 2])];
  const attempt = async (): Promise<string | null> => {
    const { call, name } = fleet.anyHost();
    const planned = await call((manager) => manager.planShardRecovery(group, { skipEntry }), 30_000);
    // An attempt that seems to fail may have recovered the shard.
    if (!planned.ok)
      return isAttempted && planned.error.includes('a majority has applied') ? null : planned.error;
    const plan = planned.value;
    if (plan.revokes.length > 0) return `${plan.revokes.join()} would be revoked`;
    isAttempted = true;
    observer.expectNewLog(group);
    if (faults-- > 0)
      world.after(prng.exponential(pick(prng, [5, 50])), () => crash(fleet, fleet.anyHost().name, false));
    const result = await call((manager) => manager.recoverShard(plan, { skipEntry }), 90_000);
    fleet.note(`recoverShard(${group}) at ${name}: ${JSON.stringify(result)}`);
    for (const id of plan.skip?.runningOn ?? []) {
      crash(fleet, id, true);
      await world.wait(3000);
    }
    isSkipped = result.ok && result.value.skip?.appliedOn.length === 0;
    return result.ok ? null : result.error;
  };
  await fleet.expect(invariants.serves, attempt, 240_000);
  return isSkipped;
}

const skipEntry: Action = async (fleet, workload) => {
  const { groups, mix, observer, prng, world } = fleet;
  const [group, effect] = [pick(prng, groups), pick(prng, ['crash', 'endless'] as const)];
  // SQLite would put acknowledged writes into the same entry, which a power cut at that host may take back.
  const spared =
    mix.database === 'lists' && prng.chance(0.25) ? pick(prng, fleet.votersOf(group)).name : null;
  const element = `bad-entry-${world.steps}`;
  let reachedAtMs = Infinity;
  await withoutTransfers(fleet, workload);
  fleet.strike(`badEntry.${effect}`, `group ${group}, except on ${spared}`);
  fleet.survives = (name, entries) => {
    const bad = entries.find(({ command }) => Buffer.from(command).includes(element));
    if (bad === undefined || name === spared) return true;
    fleet.badEntry ??= { group, index: bad.index };
    reachedAtMs = world.nowMs;
    if (effect === 'crash') world.after(0, () => crash(fleet, name, true));
    return false;
  };
  const sent = await fleet.anyHost().call((manager) => manager.query(appendSql(key, element), { group }));
  await world.wait(quietMs);
  const { index } = fleet.badEntry ?? {};
  if (index === undefined) {
    // A fault has kept the write from the Raft log so far.
    fleet.note(`the entry has reached no replica: ${JSON.stringify(sent)}`);
  } else {
    await fleet.expect(invariants.entryContained, async () => {
      if (world.nowMs - reachedAtMs < quietMs) return 'the entry still stops replicas';
      // Beside a healthy replica, a stopped one makes its node unready.
      return spared === null ? readinessProblem(fleet.members) : null;
    });
    for (const other of groups.filter((one) => one !== group))
      await fleet.expect(invariants.entryContained, async () => {
        const caller = pick(prng, workload.callers);
        const result = await caller.call(() => workload.append(caller, other));
        return result.ok ? null : `group ${other}: ${result.error}`;
      });
    const isSkipped = await skip(fleet, group, index);
    await fleet.expect(invariants.serves, async () => {
      const result = await fleet.anyHost().call((manager) => readList(manager, group, key));
      if (!result.ok) return `group ${group} cannot be read: ${result.error}`;
      if (result.value.includes(element) && (isSkipped || spared === null))
        await fleet.fail(invariants.entryContained, `the skipped entry ${index} was applied`);
      return null;
    });
    observer.expectSameLog(group);
    fleet.did(isSkipped ? 'entrySkipped' : 'entryRecovered', `group ${group}`);
  }
  fleet.survives = fleet.badEntry = null;
  workload.hasTransfers = true;
};

export const badEntries = { skipEntry };
