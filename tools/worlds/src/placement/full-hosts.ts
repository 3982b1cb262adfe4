/** A shard fills its hosts. The operator follows each advice of its error in turn, and each must let the shard write again. */
import { ClusterError } from '@cluster/core';
import { appendSql } from '../cluster/list-database.ts';
import { pick } from '../cluster/mix.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { provide } from './operations.ts';
import type { Action } from './workload.ts';

const mebi = 2 ** 20;
/** Too little for a snapshot file. */
const freeBytes = 20 * mebi;
/** No other operation uses this list. */
const key = 99;
/** Any other advice needs a step here. */
const knownAdvice =
  /disks of (.+)\. Nothing was written\. Reads and deletes still work\. Delete rows of this shard, or add disk space on those hosts(, or add a host for each of them, with [^.]+ move)?\. Then retry\.$/;

/** `ok`, or the text of the error. */
async function write(fleet: Fleet, group: number): Promise<string> {
  const sql = appendSql(key, `filler ${fleet.world.steps}`);
  const result = await fleet.anyHost().call((manager) =>
    manager.query(sql, { group }).then(
      () => 'ok',
      (error: unknown) =>
        ClusterError.is(error) && error.code === 'SQL_DISK_FULL'
          ? `${error.message} ${error.advice}`
          : String(error),
    ),
  );
  return result.ok ? result.value : result.error;
}

const fillHosts: Action = async (fleet, workload) => {
  const { filling, prng, world } = fleet;
  const group = pick(prng, fleet.groups);
  const hosts = fleet.votersOf(group);
  const resize = (mebibytes: number): unknown =>
    filling.usedBytes.set(group, (filling.usedBytes.get(group) ?? 0) + mebibytes * mebi);
  const fill = async (): Promise<{ readonly named: readonly string[]; readonly mayAddHosts: boolean }> => {
    for (const host of hosts) filling.freeBytes.set(host, freeBytes);
    await fleet.expect(invariants.adviceWorks, async () => {
      resize(1);
      const outcome = await write(fleet, group);
      return knownAdvice.test(outcome) ? null : `a write that fills the hosts gives: ${outcome}`;
    });
    // By now all hosts have announced their shortage.
    await world.wait(5000);
    const outcome = await write(fleet, group);
    const [, names, move] = knownAdvice.exec(outcome) ?? [];
    return names === undefined ? fill() : { named: names.split(' and '), mayAddHosts: move !== undefined };
  };
  const expectWrites = (advice: string): Promise<void> => {
    fleet.did('followAdvice', advice);
    return fleet.expect(
      invariants.adviceWorks,
      async () => ((await write(fleet, group)) === 'ok' ? null : `to ${advice} does not help`),
      300_000,
    );
  };

  workload.abandon(group);
  fleet.strike('fillHosts', `group ${group}`);
  resize(30);
  // A new replica then needs a snapshot.
  for (let left = 30; left > 0; left--) await write(fleet, group);
  await fill();
  resize(10);
  await world.wait(2000);
  resize(-3);
  await expectWrites('delete some rows');

  const short = await fill();
  for (const host of hosts) if (short.named.includes(host.name)) filling.freeBytes.delete(host);
  await expectWrites('add disk space');

  const { mayAddHosts, named } = await fill();
  if (mayAddHosts) {
    provide(fleet, fleet.hosts.length + named.length);
    await expectWrites('add hosts');
  }
  filling.freeBytes.clear();
  await expectWrites('add disk space');
  await world.wait(5000);
  fleet.disturb();
  workload.resume(group);
};

export const fullHosts: { readonly fillHosts: Action } = { fillHosts };
