/**
 * One seed: a cluster forms, and goes through a few rounds. A round is some planned changes, with or without faults of the nemesis, or one
 * incident. After each round the faults end, and the cluster has to recover.
 */
import type { ManagerConfigInput } from '@cluster/manager';
import { takeBackup } from './disaster-recovery.ts';
import { readSteps } from './history.ts';
import { invariants } from './invariants.ts';
import type { Machine } from './machine.ts';
import type { Mix } from './mix.ts';
import { runNemesis } from './nemesis.ts';
import type { Manager } from './node-process.ts';
import type { Operator } from './operator.ts';
import { actions, type Round } from './plan.ts';
import { isRedundant, reconfigure } from './procedures.ts';
import { dataDirOf } from './shell.ts';
import { codeOf } from './workloads/operation.ts';
import { createTable, createTableSql, scan, scanReplica } from './workloads/sql.ts';

/** A node under the usual load handles a fifth of this. */
const busyEventsPerSecond = 1500;
/** The longest finite work, a rebalancing of the session slots, takes less. */
const burstEventsPerNodeMax = 25_000;

export async function runScenario(operator: Operator, rounds: readonly Round[]): Promise<void> {
  const { clients, deployment } = operator;
  void watchEventRate(operator);
  await form(operator);
  for (const round of rounds) {
    const faults = round.test === 'nemesis' ? runNemesis(operator) : null;
    for (const action of round.actions)
      await (typeof action === 'string' ? actions[action] : action)(operator);
    await faults;
    if (round.test === 'kill') await killIfTolerated(operator);
    await operator.settle();
    await operator.expectClientsServed();
    await checkRecords(operator);
    await checkHistory(operator);
  }
  await Promise.all(
    deployment.members.map((machine) => operator.expectService(invariants.serves, [machine])),
  );
  clients.isActive = false;
  await checkVoters(operator);
  await checkHistory(operator);
  await takeBackup(operator);
  await operator.expect(invariants.recovers, 15_000, async () => {
    const result = await deployment.shell.run('status', '--data', dataDirOf(operator.anyMember()));
    return result.ok ? null : result.error;
  });
  for (const service of deployment.runningServices) await operator.stopService(service);
}

/** Nodes that retry or forward in a loop show as CPU load. */
async function watchEventRate(operator: Operator): Promise<void> {
  const { machines, world } = operator.deployment;
  for (let burst = 0; burst < burstEventsPerNodeMax;) {
    const before = world.steps;
    await operator.wait(1000);
    const events = (world.steps - before) / machines.size;
    burst = events > busyEventsPerSecond ? burst + events : 0;
  }
  await operator.deployment.fail(
    invariants.noStorm,
    `each node has handled ${burstEventsPerNodeMax} events, at over ${busyEventsPerSecond} a second`,
  );
}

function settingsOf({ form, replaceAfterMs, voters }: Mix, at: number): ManagerConfigInput {
  const expected = { expect: voters, replaceAfterMs };
  return {
    expect: { voters: expected },
    alone: { voters: expected, bootstrap: 'alone' as const },
    listed: { voters: Array.from({ length: voters }, (_, index) => `n${index + 1}`) },
    grown: { voters: at === 0 || at >= voters ? ['n1'] : [] },
    unset: {},
  }[form];
}

async function form(operator: Operator): Promise<void> {
  const { clients, deployment, prng } = operator;
  const { mix } = deployment;
  const machines = Array.from({ length: mix.nodes }, (_, at) => deployment.add(settingsOf(mix, at)));
  const [first, ...others] = machines as [Machine, ...Machine[]];
  for (const machine of machines)
    machine.settings = { ...machine.settings, join: deployment.seedsAmong(machines) };
  // In the other forms, and with twice the voters, a partition can lead to two clusters: see `start.md`.
  const mayBeStormy =
    isRedundant(operator) && (mix.form === 'listed' || (mix.form === 'expect' && mix.nodes < 2 * mix.voters));
  const storm = mayBeStormy && prng.chance(0.3) ? runNemesis(operator, machines) : null;
  // The first node may work alone for a while, with data and locks, before the cluster grows.
  const growsLater = mix.form === 'alone' || mix.form === 'grown' || mix.voters === 1;
  const { settings } = first;
  if (growsLater) first.settings = { ...settings, join: [] };
  first.start();
  first.settings = settings;
  if (growsLater) await createTables(operator, first);
  const started = others.map((machine) => operator.wait(prng.exponential(500)).then(() => machine.start()));
  const killsEarly = growsLater && mix.killsEarly;
  if (killsEarly && mix.form === 'alone') await killIfTolerated(operator);
  await Promise.all([...started, storm]);
  if (mix.form === 'grown')
    for (const machine of machines.slice(1, mix.voters)) await reconfigure(operator, 'add', machine);
  if (killsEarly && mix.form === 'grown') await killIfTolerated(operator);
  await operator.settle();
  if (!clients.isActive) await createTables(operator, first);
  deployment.isFormed = true;
  clients.connect();
}

export async function createTables(operator: Operator, machine: Machine): Promise<void> {
  const { clients, deployment } = operator;
  for (const { group, name: participant } of deployment.databases)
    await operator.expectCall(invariants.serves, machine, `CREATE TABLE in ${participant}`, (manager) =>
      // A transaction opens the control store, which a seed without shards may never do.
      group === 0 || deployment.coordination === 'off'
        ? createTable(manager, group)
        : manager.transactions.run((transaction) => transaction.query(createTableSql, { participant })),
    );
  clients.isActive = true;
  await operator.expectService(invariants.serves, [machine], ['locks']);
  clients.spike(deployment.mix.isAged ? 150 : 30);
}

/** As soon as the nodes report that one failure is tolerated, kills any one. */
export async function killIfTolerated(operator: Operator): Promise<void> {
  const { deployment } = operator;
  if (!isRedundant(operator)) return;
  const { world } = deployment;
  const beganMs = world.nowMs;
  const says = async (machine: Machine): Promise<boolean> => {
    const result = await machine.call((manager) => manager.survives());
    return result.ok && result.value.nodes >= 1;
  };
  for (; world.nowMs - beganMs < 6000; await operator.wait(10)) {
    // A single node's report is trusted only after gossip has had time to deliver the latest change.
    const first = operator.anyMember();
    if (!(await says(first))) continue;
    const others = world.nowMs - beganMs < 3000 ? deployment.members : [];
    if ((await Promise.all(others.map(says))).every(Boolean)) return kill(operator);
  }
}

async function kill(operator: Operator): Promise<void> {
  const { deployment, prng } = operator;
  // The oldest node is the most likely to be the only replica of something.
  const victim = prng.chance(0.5) ? (deployment.members[0] as Machine) : operator.anyMember();
  operator.did('killTolerated', victim.name);
  deployment.disturb();
  victim.kill(true);
  await operator.expectService(invariants.tolerant, deployment.members, [
    'statements',
    'locks',
    'distributed',
  ]);
  operator.start(victim);
}

/** The control store still has the oldest key of `once()`, and every node knows the revocations. */
async function checkRecords(operator: Operator): Promise<void> {
  const { clients, deployment, revoked } = operator;
  const [key] = clients.locks.usedKeys;
  if (key !== undefined)
    await operator.expectCall(invariants.serves, operator.anyMember(), 'once()', (manager) =>
      clients.locks.runOnce(manager, manager.nodeId, key),
    );
  for (const machine of revoked.size > 0 ? deployment.members : [])
    await operator.expectCall(invariants.revocationsKept, machine, 'revoked()', async (manager) => {
      if (manager.revoked().join() !== [...revoked].toSorted().join())
        throw new Error(`it returns [${manager.revoked().join()}]`);
    });
}

/** `addNode` does not wait for a learner to catch up, and the shards add it after the main group. Until then it has no replica. */
async function barrierAt(
  operator: Operator,
  { name }: Machine,
  manager: Manager,
  group: number,
): Promise<void> {
  const barrier = (): Promise<number> => manager.barrier({ group });
  const waitIfMissing = (error: unknown): null => {
    if (codeOf(error) !== 'MANAGER_NOT_VOTER') throw error;
    return null;
  };
  const isLearner = operator.learners.has(name) && group !== 0;
  if (!isLearner || (await operator.until(5000, () => barrier().catch(waitIfMissing))) === null)
    await barrier();
}

/** Adds a read of every replica to the history, and checks it. The faults have ended, so each read must succeed. */
export async function checkHistory(operator: Operator): Promise<void> {
  const { clients, deployment } = operator;
  const { history } = clients;
  const status = (await operator.status()) ?? (await deployment.fail(invariants.serves, 'status() fails'));
  const replicas = deployment.members.filter(({ name }) =>
    status.nodes.some(({ id, health }) => id === name && health?.role !== 'none'),
  );
  // A node that has not reported may be a gateway, which has no file to scan.
  const scanned = replicas.filter(({ name }) =>
    status.nodes.some(({ id, health }) => id === name && health),
  )[1];
  const reads = replicas.flatMap((machine) =>
    deployment.databases.map(async (database) => {
      const read = history.begin(`${machine.name} reads ${database.name}`);
      const result = await machine.call(async (manager) => {
        if (machine !== scanned) return scan(manager, database);
        await barrierAt(operator, machine, manager, database.group);
        return scanReplica(machine, database);
      });
      if (!result.ok) return deployment.fail(invariants.serves, `${read.id}: ${result.error}`);
      read.steps.push(...readSteps(result.value));
      deployment.world.counters.add('replicasRead');
      history.end(read, 'ok');
    }),
  );
  await Promise.all(reads);
  const anomaly = history.anomaly();
  if (anomaly !== null) await deployment.fail(invariants.serializable, anomaly);
}

async function checkVoters(operator: Operator): Promise<void> {
  const { hasAutopilot, members, mix } = operator.deployment;
  if (!hasAutopilot) return;
  const datacentersOf = (machines: readonly Machine[]): number =>
    new Set(machines.map(({ settings }) => settings.datacenter)).size;
  await operator.expect(invariants.votersRestored, mix.replaceAfterMs + 60_000, async () => {
    const status = await operator.status();
    const voters = status === null ? [] : operator.votersIn(status);
    const isSpread = datacentersOf(voters) >= Math.min(mix.voters, datacentersOf(members));
    return voters.length === mix.voters && isSpread
      ? null
      : `the running voters are ${voters.map(({ name }) => name).join(', ')}`;
  });
}
