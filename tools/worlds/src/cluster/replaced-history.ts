/**
 * The cluster's history is replaced without `cluster restore`, while clients and spares keep running. They must notice that by themselves.
 */
import type { ClusterStatus } from '@cluster/manager';
import type { ClientProcess } from './client-process.ts';
import { endCluster, loseQuorum, readNewCluster, recordsOf, workOn } from './disaster-recovery.ts';
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { pick } from './mix.ts';
import type { Operator } from './operator.ts';
import { type Procedure, reconfigure, whenTolerant } from './procedures.ts';
import { createTable } from './workloads/sql.ts';

/** The new history knows nothing of the locks that spares hold, so `backups.md` demands a wait for their node leases. */
const leaseTtlMs = 4000;
const poolSize = 4;
const removalAttemptsMax = 5;
/** A new Raft log is not filled up to an index that is further ahead. */
const fillerWritesMax = 400;

/** Processes of the service that have opened their write sessions just after `index`, and have been idle since. */
interface Pool {
  readonly processes: readonly ClientProcess[];
  readonly index: number;
}

/** A learner reports no role until it has received its first snapshot. */
const replicasIn = ({ deployment, learners }: Operator, { nodes }: ClusterStatus): readonly Machine[] =>
  deployment.members.filter(
    ({ name }) =>
      learners.has(name) || nodes.some(({ id, health }) => id === name && health?.role !== 'none'),
  );

/** Starts a spare or gateway, unless one without a Raft log runs. @returns the status once all nodes are ready. */
async function withSpare(operator: Operator): Promise<ClusterStatus | null> {
  const status = await operator.whenReady();
  if (status === null || operator.deployment.members.some(({ hasRaftLog }) => !hasRaftLog)) return status;
  operator.start(operator.newMachine(namesOf(operator.votersIn(status))));
  await operator.settle();
  return operator.whenReady();
}

const writeAt = (operator: Operator, processes: readonly ClientProcess[]): Promise<unknown> =>
  Promise.all(
    processes.map((process) => operator.expectService(invariants.serves, [process], ['statements'])),
  );

/** @param atIndex the Raft log is first filled up to this index. */
async function openPool(operator: Operator, atIndex = 0): Promise<Pool> {
  const processes = Array.from({ length: poolSize }, () => operator.deployment.addService());
  await operator.wait(200);
  let index = 0;
  await operator.expectCall(invariants.serves, operator.anyMember(), 'a write', async (manager) => {
    do index = (await manager.query('DELETE FROM lists WHERE key < 0')).index ?? 0;
    while (index < atIndex && atIndex - index <= fillerWritesMax);
  });
  await writeAt(operator, processes);
  return { processes, index };
}

/** A session ID is a log index. New processes get the IDs that the old ones still hold, and then both write. */
async function reuseSessionIds(operator: Operator, old: Pool): Promise<void> {
  const fresh = await openPool(operator, old.index);
  if (Math.abs(fresh.index - old.index) < poolSize) operator.did('reuseSessionIds', `after ${old.index}`);
  await writeAt(operator, fresh.processes);
  await writeAt(operator, old.processes);
  await writeAt(operator, fresh.processes);
  for (const process of [...old.processes, ...fresh.processes]) await operator.stopService(process);
}

async function startAll(operator: Operator, machines: readonly Machine[]): Promise<void> {
  for (const machine of operator.prng.shuffle([...machines])) {
    await operator.wait(operator.prng.exponential(300));
    operator.start(machine);
  }
}

/**
 * A spare with the Raft log of the old cluster must not keep the others from voting. It may be needed later, so its advice is then
 * followed.
 */
async function expectVoters(operator: Operator): Promise<void> {
  const { hasAutopilot, members, mix } = operator.deployment;
  if (!hasAutopilot) return;
  await operator.expect(invariants.votersRestored, 50_000, async () => {
    const status = await operator.status();
    const voters = status === null ? [] : namesOf(operator.votersIn(status));
    return voters.length >= mix.voters ? null : `the running voters are ${voters.join(', ')}`;
  });
  for (const machine of members) {
    const report = await machine.call((manager) => manager.healthCheck());
    if (!report.ok || !report.value.checks.some(({ detail }) => detail.includes('cannot become a voter')))
      continue;
    operator.did('wipeFormerVoter', machine.name);
    operator.deployment.disturb();
    machine.wipe();
    operator.start(machine);
  }
}

/** Stops all replicas and copies their data directories. The cluster then works on, until the copies are put back. */
const putBackColdCopies: Procedure = async (operator) => {
  const { clients, deployment } = operator;
  const status = await withSpare(operator);
  if (status === null) return;
  const [copied, records, { history }] = [replicasIn(operator, status), recordsOf(operator), clients];
  operator.did('takeColdCopies', namesOf(copied).join());
  deployment.disturb();
  const acknowledged = history.acknowledged();
  await Promise.all(copied.map((machine) => machine.shutDown(false)));
  const copies = copied.map((machine) => machine.copyDisk(deployment.newDirectory()));
  await startAll(operator, copied);
  await operator.settle();
  await workOn(operator);
  const pool = await openPool(operator);
  await clients.dropPositions();
  // A former voter may know of the voters' later starts, and would report the copies as rolled back.
  const replicas = new Set([...copied, ...deployment.members.filter(({ hasRaftLog }) => hasRaftLog)]);
  operator.did('putBackColdCopies', namesOf(copied).join());
  deployment.expectsErrors = true;
  await endCluster(operator, records, [...replicas]);
  clients.resumePositions();
  clients.locks.forgetTokens();
  for (const machine of replicas) if (!copied.includes(machine)) machine.wipe();
  for (const copy of copies) copy.putBack();
  await operator.wait(leaseTtlMs);
  await startAll(operator, [...replicas]);
  const lists = clients.history.startFrom(await readNewCluster(operator, copied));
  const lost = acknowledged.find((element) => ![...lists.values()].flat().includes(element));
  if (lost !== undefined) await deployment.fail(invariants.dataKept, `the cold copies lack ${lost}`);
  await reuseSessionIds(operator, pool);
};

/** All replicas lose their disks. The operator declares them lost, and bootstraps an empty cluster on the same machines. */
const bootstrapAgain: Procedure = async (operator) => {
  const { clients, deployment, prng } = operator;
  if ((await withSpare(operator)) === null) return;
  await workOn(operator);
  const pool = await openPool(operator);
  const status = await operator.whenReady();
  if (status === null) return;
  const [running, lost] = [operator.votersIn(status), operator.lostVotersIn(status)];
  // A bootstrap needs all expected voters, so those that have left start again too.
  const voters = [...running, ...lost];
  const replicas = [...replicasIn(operator, status), ...lost];
  await clients.dropPositions();
  operator.did('bootstrapAgain', namesOf(voters).join());
  deployment.expectsErrors = true;
  await endCluster(operator, { usedKeys: [], revoked: [] }, replicas);
  clients.resumePositions();
  clients.history.startFrom(new Map());
  deployment.isFormed = clients.expectsTables = false;
  for (const machine of replicas) machine.wipe();
  await operator.wait(leaseTtlMs);
  const hasList = !deployment.hasAutopilot && deployment.form !== 'unset';
  // The last spare may have been promoted, and then no node waits for the lost ones.
  const hasSpare = deployment.members.length > 0;
  // Spares let only a list of several voters bootstrap again without their removal.
  if (hasSpare && (!hasList || voters.length === 1))
    for (const voter of running) await reconfigure(operator, 'remove', voter);
  // A spare that has never met such a voter does not wait for it, and rejects its removal.
  for (const { name } of lost)
    for (const spare of deployment.members)
      await spare.call((manager) => manager.removeNode(name, { timeoutMs: 1000 }));
  // The spares would also wait for the voters of any other cluster that they have met.
  const strangers = namesOf(
    [...deployment.machines.values()].filter(({ isStranger }) => hasSpare && isStranger),
  );
  const remaining = new Set(strangers);
  const removeStrangers = async (at: () => Machine, names = strangers): Promise<void> => {
    for (const name of names)
      if ((await at().call((manager) => manager.removeNode(name, { timeoutMs: 1000 }))).ok)
        remaining.delete(name);
  };
  await removeStrangers(() => operator.anyMember());
  const join = [...voters, ...deployment.members].map(({ address }) => address);
  const list = hasList ? { voters: namesOf(voters) } : {};
  for (const voter of voters) voter.settings = { ...voter.settings, ...list, bootstrap: 'auto', join };
  await startAll(operator, replicas);
  if (strangers.length > 0) {
    // If a spare could not remove them without a leader, the status of the new voters asks for it.
    await operator.wait(leaseTtlMs);
    await removeStrangers(() => pick(prng, voters));
  }
  // A voter rejects the removal until it has heard what the spares wait for.
  for (let attempt = 0; attempt < removalAttemptsMax && remaining.size > 0; attempt++) {
    await operator.wait(leaseTtlMs);
    await removeStrangers(() => pick(prng, voters), [...remaining]);
  }
  await operator.settle();
  // The new Raft log knows nothing of the learners, and they accept no proposals until they are added.
  for (const learner of replicas.filter(({ name }) => operator.learners.has(name)))
    if (!voters.includes(learner)) await reconfigure(operator, 'addLearner', learner);
  for (const { group, name } of deployment.databases)
    await operator.expectCall(invariants.serves, pick(prng, voters), `CREATE TABLE in ${name}`, (manager) =>
      createTable(manager, group),
    );
  await reuseSessionIds(operator, pool);
  deployment.isFormed = clients.expectsTables = true;
  await expectVoters(operator);
};

/** A voter is replaced, and returns as a spare with its old Raft log. It keeps running through a recovery from quorum loss. */
const recoverBesideFormerVoter: Procedure = async (operator) => {
  const { deployment } = operator;
  if (!deployment.hasAutopilot || (await withSpare(operator)) === null) return;
  const status = await whenTolerant(operator);
  // Of equally good spares, the leader promotes the one with the smallest ID.
  const [former] = status === null ? [] : operator.votersIn(status);
  if (former === undefined) return;
  operator.did('retireVoter', former.name);
  deployment.disturb();
  await reconfigure(operator, 'remove', former);
  await former.shutDown();
  operator.start(former);
  await operator.settle();
  await loseQuorum(operator, { returnWiped: operator.prng.chance(0.5), keepsSpares: true });
  await expectVoters(operator);
};

export const historyReplacements = { putBackColdCopies, bootstrapAgain, recoverBesideFormerVoter };
