/**
 * Faults that last longer than those of the nemesis, or lose data. Each strikes a healthy cluster, within what the guides promise to
 * survive.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Prng } from '@cluster/core';
import { DatabaseFile } from '@cluster/sql/internal';
import { takeBackup } from './disaster-recovery.ts';
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { pick, sample } from './mix.ts';
import { restoreTo } from './offline-commands.ts';
import type { Operator } from './operator.ts';
import { type Procedure, reconfigure, victimIn, whenTolerant } from './procedures.ts';
import { elementPrefix } from './workloads/sql.ts';

/** Disks fill up or fail while the processes keep running: of one node, of the voters, or of all nodes. */
const failDisks: Procedure = async (operator) => {
  const { clients, deployment, prng } = operator;
  const status = await operator.whenReady();
  if (status === null) return;
  const machines = pick(prng, [[victimIn(operator, status)], operator.votersIn(status), deployment.members]);
  const isFull = prng.chance(0.5);
  operator.did(isFull ? 'fillDisks' : 'failDisks', namesOf(machines).join());
  deployment.disturb();
  deployment.expectsErrors = true;
  clients.spike(100);
  await operator.wait(50);
  for (const { name: node } of machines)
    deployment.world.perform(
      isFull ? { type: 'diskFull', node, full: true } : { type: 'diskFailing', node, rate: 1 },
    );
  await operator.wait(prng.between(2000, 20_000));
};

const loseDisk: Procedure = async (operator) => {
  const status = await whenTolerant(operator);
  if (status === null) return;
  const machine = victimIn(operator, status);
  operator.did('loseDisk', machine.name);
  operator.deployment.disturb();
  machine.wipe();
  await operator.wait(operator.prng.exponential(2000));
  operator.start(machine);
};

/** @param isInspected the file is first opened with `sqlite3`, which checkpoints its WAL. */
function corruptRow(path: string, prng: Prng, isInspected: boolean): void {
  if (!existsSync(path)) return;
  if (isInspected) {
    const connection = new DatabaseFile(path);
    connection.exec('SELECT count(*) FROM sqlite_schema');
    connection.close();
  }
  const bytes = readFileSync(path);
  const elements = [...bytes.toString('latin1').matchAll(new RegExp(elementPrefix, 'g'))];
  const at = prng.pick(elements)?.index;
  if (at !== undefined) writeFileSync(path, bytes.fill('X', at, at + 1));
}

/** Kills a node, and corrupts its files before it starts again. */
async function corruptWhileDown(operator: Operator, corrupt: (machine: Machine) => void): Promise<void> {
  const { deployment, prng } = operator;
  const status = await whenTolerant(operator);
  if (status === null) return;
  const machine = victimIn(operator, status);
  deployment.disturb();
  deployment.expectsErrors = true;
  machine.kill();
  corrupt(machine);
  await operator.wait(prng.exponential(1000));
  operator.start(machine);
}

const corruptLog: Procedure = (operator) =>
  corruptWhileDown(operator, ({ name }) => {
    const { deployment, prng } = operator;
    const disk = deployment.world.diskOf(name);
    const file = prng.pick(disk.names.files().filter((path) => /(?:^|\/)(?:wal|snapshots)\b/.test(path)));
    if (file === undefined) return;
    const how = pick(prng, ['flip', 'zero', 'truncate', 'delete'] as const);
    operator.did('corruptLog', `${name}: ${how} ${file}`);
    disk.damage(file, how);
  });

const corruptDatabase: Procedure = (operator) =>
  corruptWhileDown(operator, (machine) => {
    const { deployment, prng } = operator;
    const [{ name }, isInspected] = [pick(prng, deployment.databases), prng.chance(0.6)];
    operator.did(
      'corruptDatabase',
      `${machine.name}: ${name}${isInspected ? ', after sqlite3 has read it' : ''}`,
    );
    machine.beforeStart = (directory) => corruptRow(join(directory, name, 'data.db'), prng, isInspected);
  });

/** A machine is down for long. It may be replaced meanwhile, and it may never return. */
const loseMachine: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  const { replaceAfterMs, voters } = deployment.mix;
  const status = await whenTolerant(operator);
  if (status === null) return;
  const machine = victimIn(operator, status);
  const returns = prng.chance(0.6);
  operator.did(returns ? 'outage' : 'loseMachine', machine.name);
  deployment.disturb();
  machine.kill(true);
  await operator.wait(Math.min(replaceAfterMs, 10_000) + 6000);
  await operator.settle();
  if (returns) return operator.start(machine);
  const isVoter = status.nodes.some(({ id, votes }) => votes && id === machine.name);
  if (deployment.hasAutopilot ? deployment.members.length < voters : isVoter) {
    const added = operator.newMachine();
    operator.start(added);
    if (!deployment.hasAutopilot) await reconfigure(operator, 'add', added);
  }
  if (!deployment.hasAutopilot || prng.chance(0.5)) await reconfigure(operator, 'remove', machine);
};

/** A voter is lost for good, while the others elect a leader more often than `replaceAfterMs`. A spare must still replace it. */
export const loseVoterDuringElections: Procedure = async (operator) => {
  const { deployment } = operator;
  const { hasAutopilot, members, mix, world } = deployment;
  const status = await whenTolerant(operator);
  if (status === null || !hasAutopilot || members.length <= mix.voters) return;
  const [lost, ...voters] = operator.votersIn(status) as [Machine, ...Machine[]];
  operator.did('loseVoterDuringElections', lost.name);
  deployment.disturb();
  lost.kill(true);
  const { promotions } = deployment;
  await operator.expect(invariants.votersRestored, 2 * mix.replaceAfterMs + 40_000, async () => {
    const seen = await pick(operator.prng, voters).call((manager) => manager.leadership.status());
    if (seen.ok && !seen.value.voters.includes(lost.name)) return null;
    // A new leader sends its own snapshot, and the throttled transfer of an aged cluster can outlast these terms.
    if (mix.isAged && deployment.promotions > promotions)
      return `${lost.name} is still a voter, although a spare is staged`;
    world.partition(namesOf(members).map((name) => [name]));
    await operator.wait(25 * mix.heartbeatMs);
    world.perform({ type: 'calm' });
    await operator.wait(4000);
    return `${lost.name} is still a voter`;
  });
};

const breakLink: Procedure = async (operator) => {
  const { clients, deployment, prng } = operator;
  const { members, world } = deployment;
  const status = await whenTolerant(operator);
  if (status === null) return;
  const holder = await operator.until(3000, async () => clients.locks.holderOf('job') ?? null);
  const one = (prng.chance(0.7) ? status.leaderId : null) ?? operator.anyMember().name;
  const other =
    holder !== null && holder !== one
      ? holder
      : pick(
          prng,
          namesOf(members).filter((name) => name !== one),
        );
  operator.did('breakLink', `${one} to ${other}`);
  deployment.disturb();
  world.cut(one, other);
  world.cut(other, one);
  await operator.wait(prng.between(1000, 8000));
  const bystanders = members.filter(({ name }) => name !== one && name !== other);
  await operator.expectService(invariants.linkHarmless, [pick(prng, bystanders)]);
};

/** A minority of the voters, with any of the other nodes, is cut off. */
const cutOffMinority: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  const status = await whenTolerant(operator);
  if (status === null) return;
  const voters = operator.votersIn(status);
  const others = deployment.members.filter((machine) => !voters.includes(machine) && prng.chance(0.6));
  const minority = [pick(prng, voters), ...others];
  const majority = deployment.members.filter((machine) => !minority.includes(machine));
  operator.did('cutOffMinority', namesOf(minority).join());
  deployment.disturb();
  deployment.world.partition([namesOf(minority), namesOf(majority)]);
  for (const machine of minority)
    await operator.expect(invariants.unreadyWhenCutOff, 30_000, async () => {
      const report = await machine.call((manager) => manager.healthCheck());
      return report.ok && report.value.ready ? `${machine.name} is ready` : null;
    });
};

/**
 * A second cluster finds this one: staging, restored from a backup with the old `join` list, or new nodes that have met each other first.
 */
async function meetStranger(operator: Operator, isRestored: boolean): Promise<void> {
  const { deployment, prng } = operator;
  if (deployment.members.length > 8 || (await operator.whenReady()) === null) return;
  const backup = isRestored ? await takeBackup(operator) : undefined;
  const voters = { expect: 3, replaceAfterMs: deployment.mix.replaceAfterMs };
  const strangers = [1, 2, 3].map(() => deployment.add({ voters }, true));
  const production = deployment.seedsAmong(deployment.members);
  operator.did(backup ? 'restoreStaging' : 'startEmptyCluster', namesOf(strangers).join());
  deployment.disturb();
  deployment.expectsErrors = true;
  for (const machine of strangers) {
    const join = [...(backup ? production : []), ...strangers.map(({ address }) => address)];
    if (backup) await restoreTo(deployment, machine, backup, strangers);
    machine.settings = { ...machine.settings, join };
  }
  for (const machine of strangers) machine.start();
  await operator.wait(prng.between(1000, 5000));
  if (!backup) await pick(prng, strangers).call((manager) => manager.joinCluster(production), 30_000);
  await operator.wait(prng.between(4000, 8000));
  await operator.expectService(invariants.strangerHarmless, deployment.members, ['statements', 'locks']);
  // Empty nodes may have joined, and may even be voters by now.
  for (const machine of sample(prng, strangers, strangers.length)) {
    if (!backup) await reconfigure(operator, 'remove', machine);
    await machine.shutDown();
  }
}

export const incidents = {
  failDisks,
  loseDisk,
  corruptLog,
  corruptDatabase,
  loseMachine,
  breakLink,
  cutOffMinority,
  restoreStaging: (operator) => meetStranger(operator, true),
  startEmptyCluster: (operator) => meetStranger(operator, false),
} satisfies Record<string, Procedure>;
