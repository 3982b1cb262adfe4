/** Backups, restores and recovery from quorum loss, as in `backups.md`. */
import { type History, type Lists, readSteps } from './history.ts';
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { pick, sample } from './mix.ts';
import { recover, restoreTo } from './offline-commands.ts';
import type { Backup, DurableRecords, Operator } from './operator.ts';
import { isRedundant, type Procedure, whenTolerant } from './procedures.ts';
import { dataDirOf } from './shell.ts';
import { scan, scanReplica } from './workloads/sql.ts';

export const recordsOf = ({ clients, revoked }: Operator): DurableRecords => ({
  usedKeys: [...clients.locks.usedKeys],
  revoked: [...revoked],
});

/** Takes a backup at any node during a load spike. Only a fault excuses its failure. */
export async function takeBackup(operator: Operator): Promise<Backup | undefined> {
  const { clients, deployment, prng } = operator;
  const { mix, shell, world } = deployment;
  if (deployment.calmSinceMs !== null && (await operator.whenReady()) === null) return undefined;
  const machine = operator.anyMember();
  clients.spike(120);
  await operator.wait(100 * prng.float());
  const [file, records, beganMs] = [deployment.newDirectory(), recordsOf(operator), world.nowMs];
  const [{ history }, { process }] = [clients, machine];
  const read = history.begin(`backup-${world.steps}`);
  if (process !== null) process.snapshotDelayMs = mix.backupDelayMs;
  deployment.backupPausesMs += mix.backupDelayMs;
  const result = await shell.run('backup', dataDirOf(machine), file);
  if (process !== null) process.snapshotDelayMs = 0;
  history.end(read, 'ok');
  if (!result.ok)
    return deployment.wasCalmSince(beganMs)
      ? deployment.fail(invariants.backupWorks, result.error)
      : undefined;
  await shell.runOffline(invariants.backupWorks, 'backup', 'verify', file);
  operator.did('backup', `${read.id} at ${machine.name}`);
  operator.backups.push({ file, records, history, read });
  return operator.backups.at(-1);
}

export const backup: Procedure = async (operator) => {
  await takeBackup(operator);
};

/**
 * Stops these nodes for good, while the service keeps running. What the clients have seen so far must be consistent.
 * @param records what the next cluster must still have.
 */
export async function endCluster(
  operator: Operator,
  records: DurableRecords,
  members = operator.deployment.members,
): Promise<readonly Machine[]> {
  const { clients, deployment } = operator;
  deployment.disturb();
  clients.spike(20);
  await operator.wait(10);
  for (const machine of members) machine.kill();
  operator.forgetLeaders();
  // The last responses are still on their way.
  await operator.wait(500);
  const anomaly = clients.history.anomaly();
  if (anomaly !== null) await deployment.fail(invariants.serializable, anomaly);
  clients.history = clients.history.next();
  clients.locks.usedKeys = new Set(records.usedKeys);
  operator.revoked = new Set(records.revoked);
  return members;
}

/** Reads the data of a new cluster, which the clients are already using. */
export async function readNewCluster(operator: Operator, voters: readonly Machine[]): Promise<Lists> {
  const { deployment } = operator;
  const lists = new Map<number, readonly string[]>();
  for (const database of deployment.databases)
    await operator.expect(invariants.recovers, 60_000, async () => {
      if (operator.hasLostDecisions) await operator.resolveInDoubt();
      const result = await pick(operator.prng, voters).call((manager) => scan(manager, database));
      if (!result.ok) return `the restored ${database.name} cannot be read: ${result.error}`;
      for (const [key, list] of result.value) lists.set(key, list);
      return null;
    });
  return lists;
}

/** @param mayErr the operator restores one voter from the wrong backup. */
async function restore(operator: Operator, mayErr: boolean): Promise<void> {
  const { backups, prng } = operator;
  if (backups.length === 0 || prng.chance(0.7)) await takeBackup(operator);
  const errs = mayErr && isRedundant(operator);
  if (errs && backups.length < 2) await takeBackup(operator);
  const [chosen, other] = sample(prng, backups.slice(-2), 2);
  if (chosen !== undefined) await restoreFrom(operator, chosen, errs ? other : undefined);
}

/** Restores one backup, and later the same one again. */
export const restoreTwice: Procedure = async (operator) => {
  const chosen = await takeBackup(operator);
  if (chosen === undefined) return;
  await restoreFrom(operator, chosen);
  await operator.settle();
  await restoreFrom(operator, chosen);
  operator.did('restoreTwice');
};

/** The clients get positions that no backup has, one of them in a new process. */
export async function workOn(operator: Operator): Promise<void> {
  operator.clients.connect();
  await operator.wait(100);
  operator.clients.spike(100);
  await operator.wait(100);
  await operator.expectClientsServed();
}

/** @param other the wrong backup, which one voter gets. */
async function restoreFrom(operator: Operator, chosen: Backup, other?: Backup): Promise<void> {
  const { clients, deployment, prng } = operator;
  await workOn(operator);
  const machines = await endCluster(operator, chosen.records);
  const voters = sample(prng, machines, deployment.mix.voters);
  const odd = other && voters[0];
  operator.did(odd ? 'restoreWrongBackup' : 'restore', `${chosen.read.id} to ${namesOf(voters).join()}`);
  deployment.expectsErrors ||= odd !== undefined;
  if (!deployment.hasAutopilot && deployment.form !== 'listed') deployment.form = 'grown';
  for (const machine of machines) {
    if (voters.includes(machine))
      await restoreTo(deployment, machine, machine === odd ? (other as Backup) : chosen, voters);
    else machine.wipe();
    const list = deployment.hasAutopilot ? {} : { voters: namesOf(voters) };
    machine.settings = { ...machine.settings, ...list, join: deployment.seedsAmong(machines) };
  }
  const started = machines.map(async (machine) => {
    await operator.wait(prng.exponential(1000));
    machine.start();
  });
  const lists = await readNewCluster(
    operator,
    voters.filter((voter) => voter !== odd),
  );
  await Promise.all(started);
  chosen.read.steps.push(...readSteps(clients.history.startFrom(lists)));
  const anomaly = chosen.history.anomaly();
  if (anomaly !== null) await deployment.fail(invariants.backupConsistent, anomaly);
  chosen.read.steps.length = 0;
}

/** What a node's replicas have applied. */
async function readSurvivor(operator: Operator, survivor: Machine): Promise<Lists> {
  const lists = new Map<number, readonly string[]>();
  for (const database of operator.deployment.databases)
    await operator.expectCall(invariants.recovers, survivor, `a local read of ${database.name}`, async () => {
      for (const [key, list] of await scanReplica(survivor, database)) lists.set(key, list);
    });
  return lists;
}

/**
 * The recovered data begins with the survivor's. The rest, from the end of its logs, is from writes whose outcome was open or successful.
 */
async function checkRecovered(
  operator: Operator,
  survivor: Machine,
  survived: Lists,
  before: History,
): Promise<void> {
  const { clients, deployment } = operator;
  const recovered = await readNewCluster(operator, [survivor]);
  for (const [key, list] of survived)
    if (list.some((element, at) => recovered.get(key)?.[at] !== element))
      await deployment.fail(
        invariants.recoveryComplete,
        `key ${key} was [${list.join()}], and is [${recovered.get(key)?.join()}]`,
      );
  const unwritten = [...clients.history.startFrom(recovered).values()]
    .flat()
    .find((element) => before.lacks(element));
  if (unwritten !== undefined)
    await deployment.fail(invariants.serializable, `${unwritten} was recovered, but its write had failed`);
}

interface QuorumLoss {
  /** The lost voters return with empty disks. */
  readonly returnWiped: boolean;
  /** The spares keep running on their data directories. */
  readonly keepsSpares?: boolean;
}

/** All voters but one are lost. The status of the survivor must name `cluster recover`. */
export async function loseQuorum(
  operator: Operator,
  { returnWiped, keepsSpares = false }: QuorumLoss,
): Promise<void> {
  const { deployment, prng } = operator;
  if (!isRedundant(operator)) return;
  await workOn(operator);
  const records = recordsOf(operator);
  // Time for the survivor to replicate them.
  await operator.wait(300);
  const status = await whenTolerant(operator);
  if (status === null) return;
  const [survivor, ...lost] = prng.shuffle([...operator.votersIn(status)]) as [Machine, ...Machine[]];
  const hasShards = await survivor.call((manager) =>
    Promise.all(deployment.databases.map((one) => scan(manager, one))),
  );
  if (!hasShards.ok) return;
  operator.did(returnWiped ? 'wipeQuorum' : 'loseQuorum', `${survivor.name} survives`);
  deployment.disturb();
  deployment.expectsErrors = true;
  for (const machine of lost) machine.wipe();
  if (returnWiped) for (const machine of lost) operator.start(machine);
  await operator.expect(invariants.recovers, 60_000, async () => {
    const seen = await operator.status(survivor);
    const text = [
      seen?.survives?.advice,
      ...(seen?.nodes ?? []).flatMap(({ health }) => health?.reasons ?? []),
    ].join('; ');
    const advice = returnWiped ? /waiting does not help.*cluster recover/ : /cluster recover/;
    return advice.test(text) ? null : `the quorum is lost for good, and ${survivor.name} says: ${text}`;
  });
  const [survived, { history }] = [await readSurvivor(operator, survivor), operator.clients];
  const spares = deployment.members.filter((one) => keepsSpares && one !== survivor && !lost.includes(one));
  if (spares.length > 0) operator.did('recoverBesideSpares', namesOf(spares).join());
  const stopped = deployment.members.filter((machine) => !spares.includes(machine));
  const machines = [
    ...(await endCluster(operator, records, stopped)),
    ...(returnWiped ? [] : lost.map(() => deployment.add({}))),
  ];
  await recover(deployment, survivor);
  operator.hasLostDecisions = true;
  deployment.form = 'expect';
  const { voters: expect, replaceAfterMs } = deployment.mix;
  const seeds = deployment.seedsAmong([survivor, ...machines.filter((machine) => machine !== survivor)]);
  seeds.push(...spares.map(({ address }) => address));
  for (const machine of machines) {
    if (machine !== survivor) machine.wipe();
    machine.settings = { ...machine.settings, voters: { expect, replaceAfterMs }, join: seeds };
    machine.start();
  }
  await checkRecovered(operator, survivor, survived, history);
  operator.hasLostDecisions = false;
}

export const disasters = {
  restore: (operator) => restore(operator, false),
  restoreWrongBackup: (operator) => restore(operator, true),
  loseQuorum: (operator) => loseQuorum(operator, { returnWiped: false }),
  wipeQuorum: (operator) => loseQuorum(operator, { returnWiped: true }),
} satisfies Record<string, Procedure>;
