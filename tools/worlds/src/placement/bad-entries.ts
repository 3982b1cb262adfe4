/** Entries of one shard that end the process or never end, and kills that look like them. */
import { appendSql } from '../cluster/list-database.ts';
import { pick } from '../cluster/mix.ts';
import { readinessProblem } from './convergence.ts';
import { crash, EntryOperator } from './entry-operator.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { withoutTransfers } from './operations.ts';
import { type Action, readList, type Workload } from './workload.ts';

/** The workload never uses this list. */
const key = 1;
const quietMs = 8000;

/** SQLite would put acknowledged writes into the same entry, which a power cut at a spared host may take back. */
function drawSpared(fleet: Fleet, group: number): readonly string[] {
  const voters = fleet.prng.shuffle(fleet.votersOf(group)).map(({ name }) => name);
  return fleet.mix.database === 'lists' ? voters.slice(0, pick(fleet.prng, [0, 0, 0, 0, 1, -1])) : [];
}

async function expectOthersServe(fleet: Fleet, workload: Workload, group: number): Promise<void> {
  for (const other of fleet.groups.filter((one) => one !== group))
    await fleet.expect(invariants.entryContained, async () => {
      const caller = pick(fleet.prng, workload.callers);
      const result = await caller.call(() => workload.append(caller, other));
      return result.ok ? null : `group ${other}: ${result.error}`;
    });
}

async function sendBadWrites(fleet: Fleet, workload: Workload, count: number): Promise<void> {
  const { groups, machines, observer, prng, world } = fleet;
  const [group, effect] = [pick(prng, groups), pick(prng, ['crash', 'endless'] as const)];
  const [spared, operator] = [drawSpared(fleet, group), new EntryOperator(fleet, group)];
  const senders = prng.shuffle(fleet.hosts).slice(0, count);
  const prefix = `bad-entry-${world.steps}-`;
  /** The command of each bad entry that a host has reached. */
  const reached = new Map<number, Buffer>();
  let reachedAtMs = Infinity;
  await withoutTransfers(fleet, workload);
  // A node's first write opens a session, which a stuck shard would not apply.
  for (const { call, name } of senders)
    await call((manager) => manager.query(appendSql(key, `${name}-${world.steps}`), { group }));
  fleet.strike(`badEntry.${effect}`, `${count} in group ${group}, except on [${spared.join()}]`);
  fleet.survives = (name, entries) => {
    const bad = entries.find(({ command }) => Buffer.from(command).includes(prefix));
    if (bad === undefined || spared.includes(name)) return true;
    const process = machines.get(name)?.process ?? { isAlive: false };
    reached.set(bad.index, Buffer.from(bad.command));
    reachedAtMs = world.nowMs;
    // A memory limit takes its time, in which the other writes are committed.
    if (effect === 'crash')
      world.after(count > 1 ? 300 : 0, () => process.isAlive && crash(fleet, name, true));
    else {
      operator.stuck.set(name, process);
      operator.named = bad.index;
    }
    return false;
  };
  fleet.takesNamedEntry = (at, index) => {
    if (at !== group || !reached.has(index)) return false;
    operator.named = index;
    return true;
  };
  await Promise.all(
    senders.map(async ({ call }, at) => {
      await world.wait(50 * at);
      return call((manager) => manager.query(appendSql(key, prefix + at), { group }));
    }),
  );
  await world.wait(quietMs);
  if (reached.size === 0) fleet.note('a fault has kept the entry from every replica');
  else {
    await fleet.expect(invariants.entryContained, async () => {
      if (world.nowMs - reachedAtMs < quietMs) return 'the entry still stops replicas';
      // Beside a healthy replica, a stopped one makes its node unready.
      return spared.length === 0 ? readinessProblem(fleet.members) : null;
    });
    await expectOthersServe(fleet, workload, group);
    await operator.workUntil(async () => {
      const result = await fleet.anyHost().call((manager) => readList(manager, group, key));
      if (!result.ok) return `group ${group} cannot be read: ${result.error}`;
      const isForbidden = (element: string): boolean =>
        spared.length === 0 || [...operator.skipped].some((index) => reached.get(index)?.includes(element));
      const applied = result.value.find((element) => element.startsWith(prefix) && isForbidden(element));
      if (applied !== undefined) await fleet.fail(invariants.entryContained, `${applied} was applied`);
      const stopped = fleet
        .votersOf(group)
        .find(({ name }) => observer.appliedAt(name, group) < Math.max(...reached.keys()));
      return stopped === undefined ? null : `the replica of ${stopped.name} has stopped`;
    });
    observer.expectSameLog(group);
    fleet.did(operator.skipped.size > 0 ? 'entrySkipped' : 'entryRecovered', `group ${group}`);
    if (reached.size > 1) fleet.did('entriesInARow', [...reached.keys()].join());
  }
  fleet.survives = fleet.takesNamedEntry = null;
  workload.hasTransfers = true;
}

const skipEntry: Action = (fleet, workload) => sendBadWrites(fleet, workload, 1);

/** As from the retries of a client, or from several workers. */
const skipEntries: Action = (fleet, workload) => sendBadWrites(fleet, workload, fleet.prng.between(2, 3));

/** Hosts are killed again and again while they start, often inside a batch. No entry is harmful, and `Fleet` retries a held replica. */
const killDuringStart: Action = async (fleet, workload) => {
  const { groups, hosts, prng, world } = fleet;
  const victims = prng.shuffle(hosts).slice(0, pick(prng, [1, 2, hosts.length, hosts.length]));
  const onApply = new Map<string, () => void>();
  fleet.strike('killDuringStart', victims.map(({ name }) => name).join());
  fleet.survives = (name) => {
    onApply.get(name)?.();
    return !onApply.has(name);
  };
  for (const group of groups) workload.begin(group);
  await Promise.all(
    victims.map(async (host) => {
      for (let left = prng.between(2, 6); left > 0; left--) {
        const isAtBatch = prng.chance(0.8);
        const applying = new Promise<void>((resolve) => isAtBatch && onApply.set(host.name, resolve));
        await Promise.race([applying, world.wait(isAtBatch ? 5000 : prng.exponential(100))]);
        fleet.disturb();
        host.kill(prng.chance(0.5));
        onApply.delete(host.name);
        await world.wait(prng.exponential(200));
        host.start();
      }
    }),
  );
  fleet.survives = null;
  for (const group of groups)
    await fleet.expect(invariants.wayOut, async () => {
      const result = await fleet.anyHost().call((manager) => readList(manager, group, key));
      return result.ok ? null : `group ${group} cannot be read: ${result.error}`;
    });
};

export const badEntries = { skipEntry, skipEntries, killDuringStart };
