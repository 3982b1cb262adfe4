/** Backups, restores and recovery from quorum loss, as in `backups.md`. The commands write real directories, which are copied to simulated disks. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { recoverLogs, restoreBackup } from '@cluster/raft/node';
import { sqlite } from '@cluster/sql';
import type { Deployment } from './deployment.ts';
import { type Lists, readSteps } from './history.ts';
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { pick, sample } from './mix.ts';
import { copyDatabases } from './node-process.ts';
import type { Backup, Operator } from './operator.ts';
import { isRedundant, type Procedure, whenTolerant } from './procedures.ts';
import { scan } from './sql-workload.ts';

/** Replaces the disk of a machine by the data directory that a command writes. */
async function writeDisk(
  deployment: Deployment,
  machine: Machine,
  command: (dataDir: string) => Promise<unknown>,
): Promise<void> {
  const dataDir = deployment.newDirectory();
  await deployment.loop.freeze(() => command(dataDir));
  machine.wipe();
  const files = readdirSync(dataDir, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  for (const path of files.map(({ name, parentPath }) => join(parentPath, name)).toSorted())
    deployment.world.diskOf(machine.name).writeFile(relative(dataDir, path), readFileSync(path));
}

export function restoreTo(
  deployment: Deployment,
  machine: Machine,
  { chunks }: Backup,
  voters: readonly Machine[],
): Promise<void> {
  async function* file(): AsyncGenerator<Uint8Array> {
    yield* chunks;
  }
  return writeDisk(deployment, machine, (dataDir) =>
    restoreBackup(file(), { dataDir, nodeId: machine.name, voters: namesOf(voters) }),
  );
}

/** Takes a backup during a load spike. */
export async function takeBackup(operator: Operator): Promise<Backup | undefined> {
  const { clients, deployment, prng } = operator;
  const status = await operator.status();
  const machine = status === null ? undefined : prng.pick(operator.votersIn(status));
  if (machine === undefined) return undefined;
  clients.spike(120);
  await operator.wait(100 * prng.float());
  const path = `backup-${deployment.world.steps}`;
  const { history } = clients;
  const read = history.begin(path);
  const result = await machine.call((manager) => manager.backup(path), 60_000);
  history.end(read, 'ok');
  if (!result.ok) return undefined;
  operator.did('backup', `${path} at ${machine.name}`);
  operator.backups.push({ chunks: deployment.backupFiles.get(path) ?? [], history, read });
  return operator.backups.at(-1);
}

export const backup: Procedure = async (operator) => void (await takeBackup(operator));

/** Stops every node for good. What the clients have seen so far must be consistent. */
async function endCluster(operator: Operator): Promise<readonly Machine[]> {
  const { clients, deployment } = operator;
  const { members } = deployment;
  deployment.disturb();
  clients.isActive = false;
  for (const machine of members) machine.kill();
  operator.forgetLeaders();
  const anomaly = clients.history.anomaly();
  if (anomaly !== null) await deployment.fail(invariants.serializable, anomaly);
  return members;
}

/** Reads the data of a new cluster, and lets the clients continue from there. */
async function resumeClients(operator: Operator, voters: readonly Machine[]): Promise<Lists> {
  const { clients, deployment } = operator;
  const lists = new Map<number, readonly string[]>();
  for (const database of deployment.databases)
    await operator.expect(invariants.recovers, 60_000, async () => {
      if (operator.hasLostDecisions) await operator.resolveInDoubt();
      const result = await pick(operator.prng, voters).call((manager) => scan(manager, database));
      if (!result.ok) return `the restored ${database.name} cannot be read: ${result.error}`;
      for (const [key, list] of result.value) lists.set(key, list);
      return null;
    });
  clients.startOver(lists);
  clients.isActive = true;
  return lists;
}

/** @param mayErr the operator restores one voter from the wrong backup. */
async function restore(operator: Operator, mayErr: boolean): Promise<void> {
  const { backups, deployment, prng } = operator;
  if (backups.length === 0 || prng.chance(0.7)) await takeBackup(operator);
  const errs = mayErr && isRedundant(operator);
  if (errs && backups.length < 2) await takeBackup(operator);
  const [chosen, other] = sample(prng, backups.slice(-2), 2);
  if (chosen === undefined) return;
  const machines = await endCluster(operator);
  const voters = sample(prng, machines, deployment.mix.voters);
  const odd = errs && other !== undefined ? voters[0] : undefined;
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
  const lists = await resumeClients(
    operator,
    voters.filter((voter) => voter !== odd),
  );
  await Promise.all(started);
  chosen.read.steps.push(...readSteps(lists));
  const anomaly = chosen.history.anomaly();
  if (anomaly !== null) await deployment.fail(invariants.backupConsistent, anomaly);
  chosen.read.steps.length = 0;
}

function recoverFrom(deployment: Deployment, survivor: Machine): Promise<void> {
  const { databases, world } = deployment;
  const source = deployment.newDirectory();
  for (const [path, bytes] of world.diskOf(survivor.name).readFiles()) {
    mkdirSync(dirname(join(source, path)), { recursive: true });
    writeFileSync(join(source, path), bytes);
  }
  return writeDisk(deployment, survivor, (dataDir) =>
    recoverLogs([source], {
      dataDir,
      nodeId: survivor.name,
      voters: [survivor.name],
      logs: databases.map(({ group }) => ({ groupId: group, folder: group === 0 ? '.' : 'shards' })),
      openStateMachine: async (_source, { groupId }) => {
        const dir = deployment.newDirectory();
        const name = databases.find(({ group }) => group === groupId)?.name ?? '';
        copyDatabases(join(survivor.databaseDirectory ?? '', name), dir);
        const database = sqlite({ dir, worker: null });
        return { stateMachine: database.stateMachine, close: () => database.released() };
      },
    }),
  );
}

/** All voters but one are lost for good, or return with empty disks. The status of the survivor must name `cluster recover`. */
async function loseQuorum(operator: Operator, returnWiped: boolean): Promise<void> {
  const { deployment, prng } = operator;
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
  const machines = [
    ...(await endCluster(operator)),
    ...(returnWiped ? [] : lost.map(() => deployment.add({}))),
  ];
  await recoverFrom(deployment, survivor);
  operator.hasLostDecisions = true;
  deployment.form = 'expect';
  const { voters: expect, replaceAfterMs } = deployment.mix;
  const seeds = deployment.seedsAmong([survivor, ...machines.filter((machine) => machine !== survivor)]);
  for (const machine of machines) {
    if (machine !== survivor) machine.wipe();
    machine.settings = { ...machine.settings, voters: { expect, replaceAfterMs }, join: seeds };
    machine.start();
  }
  await resumeClients(operator, [survivor]);
  operator.hasLostDecisions = false;
}

export const disasters = {
  restore: (operator) => restore(operator, false),
  restoreWrongBackup: (operator) => restore(operator, true),
  loseQuorum: (operator) => loseQuorum(operator, false),
  wipeQuorum: (operator) => loseQuorum(operator, true),
} satisfies Record<string, Procedure>;
