/** Planned changes, as the guides describe them. Each first waits for the status that its guide demands, and is skipped without it. */
import type { ClusterStatus } from '@cluster/manager';
import { invariants } from './invariants.ts';
import type { Machine } from './machine.ts';
import { pick } from './mix.ts';
import type { Operator } from './operator.ts';
import type { Result } from './result.ts';
import { dataDirOf } from './shell.ts';

export type Procedure = (operator: Operator) => Promise<void>;

const nodesMax = 15;

/** Mostly a voter. */
export const victimIn = (operator: Operator, status: ClusterStatus): Machine =>
  (operator.prng.chance(0.8) ? operator.prng.pick(operator.votersIn(status)) : null) ?? operator.anyMember();

/** Whether the cluster is large enough to tolerate a failure at all. */
export const isRedundant = ({ deployment }: Operator): boolean => deployment.mix.voters >= 3;

/** The status, once one node may be taken down. */
export const whenTolerant = (operator: Operator): Promise<ClusterStatus | null> =>
  isRedundant(operator) ? operator.whenReady(1) : Promise.resolve(null);

/** Repeats `addNode` or `removeNode`, which are idempotent, until it succeeds. */
export async function reconfigure(
  operator: Operator,
  change: 'add' | 'addLearner' | 'remove',
  { name }: Machine,
): Promise<void> {
  const { mix, shell } = operator.deployment;
  if (change === 'addLearner') operator.learners.add(name);
  const attempt = async (at: Machine): Promise<Result<unknown>> => {
    if (mix.prefersCommands && change !== 'addLearner') {
      const result = await shell.run(change, name, '--data', dataDirOf(at));
      // Unlike the method, the command rejects a node that has been removed already.
      return change === 'remove' && !result.ok && result.error.includes('MANAGER_NODE_UNKNOWN')
        ? { ok: true, value: '' }
        : result;
    }
    return at.call((manager) => {
      const options = { timeoutMs: 20_000 };
      if (change === 'remove') return manager.removeNode(name, options);
      return manager.addNode({ id: name }, { ...options, voter: change === 'add' });
    }, 21_000);
  };
  await operator.expect(invariants.recovers, mix.prefersCommands ? 400_000 : 150_000, async () => {
    const result = await attempt(operator.anyMember());
    if (!result.ok) await operator.repair();
    return result.ok ? null : `${change} ${name}: ${result.error}`;
  });
}

const restartNode: Procedure = async (operator) => {
  const status = await operator.whenReady(isRedundant(operator) ? 1 : 0);
  if (status === null) return;
  const machine = victimIn(operator, status);
  operator.did('restartNode', machine.name);
  if (!isRedundant(operator)) operator.deployment.disturb();
  await machine.shutDown();
  await operator.wait(operator.prng.exponential(1000));
  operator.start(machine);
};

/** Simultaneous maintenance of all voters or of all nodes. */
const restartAll: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  const status = await operator.whenReady();
  if (status === null) return;
  const machines = prng.chance(0.7) ? operator.votersIn(status) : deployment.members;
  const leaves = prng.chance(0.7);
  operator.did('restartAll', `${machines.map(({ name }) => name).join()}${leaves ? ' with leave()' : ''}`);
  deployment.disturb();
  await Promise.all(machines.map((machine) => machine.shutDown(leaves)));
  for (const machine of prng.shuffle([...machines])) {
    await operator.wait(prng.exponential(1000));
    operator.start(machine);
  }
};

const replaceDisk: Procedure = async (operator) => {
  // Between two nodes, the guide and a Kubernetes rollout wait only for readiness.
  const status = await (operator.lastAction === 'replaceDisk'
    ? operator.whenReady()
    : whenTolerant(operator));
  if (status === null) return;
  const machine = victimIn(operator, status);
  operator.did('replaceDisk', machine.name);
  await machine.shutDown();
  machine.wipe();
  operator.start(machine);
};

/** Adds spares, or gateways and learners. */
const scaleOut: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  const status = await operator.whenReady();
  if (status === null || deployment.members.length > nodesMax - 2) return;
  const isLearner = !deployment.hasAutopilot && prng.chance(0.5);
  const voters = isLearner ? [] : operator.votersIn(status).map(({ name }) => name);
  for (let left = isLearner ? 1 : prng.between(1, 2); left > 0; left--) {
    const machine = operator.newMachine(voters);
    operator.did(isLearner ? 'addLearner' : 'scaleOut', machine.name);
    operator.start(machine);
    if (isLearner) await reconfigure(operator, 'addLearner', machine);
  }
};

/** An orchestrator stops a node for good, and leaves it to `leaveQuorumWaitMs` and the automatic voters to keep the quorum. */
const scaleIn: Procedure = async (operator) => {
  const { deployment } = operator;
  const { leaveQuorumWaitMs, voters } = deployment.mix;
  if (!deployment.hasAutopilot || leaveQuorumWaitMs === 0 || !isRedundant(operator)) return;
  if (deployment.members.length <= voters) await scaleOut(operator);
  const status = await operator.whenReady();
  // Under faults, the wait for the leader's permit may time out.
  if (status === null || deployment.members.length <= voters || deployment.calmSinceMs === null) return;
  const machine = victimIn(operator, status);
  operator.did('scaleIn', machine.name);
  await machine.shutDown();
};

/** Moves a voter to a new machine with a new node ID, as `start.md` describes. */
const moveNode: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  if (deployment.members.length >= nodesMax || (await operator.whenReady()) === null) return;
  const added = operator.newMachine();
  operator.start(added);
  await operator.wait(prng.exponential(1000));
  const status = await operator.status(pick(prng, deployment.members.slice(0, -1)));
  const voters = status === null ? [] : operator.votersIn(status).filter((voter) => voter !== added);
  const [old, ...witnesses] = prng.shuffle([...voters]);
  operator.did('moveNode', `${old?.name} to ${added.name}`);
  const [beganMs, fewest] = [deployment.world.nowMs, Math.min(voters.length, deployment.mix.voters)];
  let isMoving = true;
  for (const witness of witnesses)
    await witness.call((manager) =>
      manager.onEvent((event) => {
        if (event.type !== 'RosterChanged' || !isMoving || !deployment.wasCalmSince(beganMs)) return;
        if (event.voters.length < fewest)
          void deployment.fail(invariants.votersKept, `the voters are ${event.voters.join(', ')}`);
      }),
    );
  await reconfigure(operator, 'add', added);
  if (old !== undefined) {
    await reconfigure(operator, 'remove', old);
    await old.shutDown();
  }
  isMoving = false;
};

/** A gateway whose listed voters have all been replaced is not ready after its next start, which rightly halts a rolling restart. */
function updateGateways(operator: Operator, status: ClusterStatus): void {
  const voters = operator.votersIn(status).map(({ name }) => name);
  for (const machine of operator.deployment.members) {
    const listed = machine.settings.voters;
    if (Array.isArray(listed) && listed.length > 0 && !listed.some((name) => voters.includes(name)))
      machine.settings = { ...machine.settings, voters };
  }
}

const rollingRestart: Procedure = async (operator) => {
  const { deployment } = operator;
  const { world } = deployment;
  if (deployment.coordination === 'off' || deployment.members.length > 6) return;
  const status = await whenTolerant(operator);
  if (status === null) return;
  updateGateways(operator, status);
  const [coordinator, beganMs] = [operator.anyMember(), world.nowMs];
  operator.did('rollingRestart', `at ${coordinator.name}`);
  const restarts: Promise<void>[] = [];
  const restarted: string[] = [];
  let expected: readonly string[] = [];
  const restartMachine = async (name: string): Promise<void> => {
    const machine = deployment.machines.get(name);
    restarted.push(name);
    await operator.wait(0);
    if (machine?.isEnabled !== true) return;
    await machine.shutDown();
    operator.start(machine);
  };
  const restartByMethod = (): Promise<Result<void>> =>
    coordinator.call((manager) => {
      // A node that has only just started may not be known here yet, and is then left out. So is one that has only just left.
      if (!operator.hasUnfinishedRestart)
        expected = manager
          .getAliveMembers()
          .flatMap(({ id }) => (deployment.machines.get(id)?.isEnabled ? id : []));
      return manager.rollingRestart({
        soakMs: 200,
        restart: async ({ id }) => void restarts.push(restartMachine(id)),
      });
    }, 120_000);
  deployment.shell.restartNode = restartMachine;
  const { prefersCommands } = deployment.mix;
  const result = await (prefersCommands
    ? deployment.shell.run(
        'restart',
        '--run',
        'systemctl --host "$NODE" restart database',
        '--soak',
        '0',
        '--data',
        dataDirOf(coordinator),
      )
    : restartByMethod());
  await Promise.all(restarts);
  // The coordinator restarts itself last, which may end the method's call.
  const isComplete =
    !prefersCommands &&
    restarted.at(-1) === coordinator.name &&
    expected.every((id) => restarted.includes(id));
  if (!result.ok && !isComplete && deployment.wasCalmSince(beganMs))
    await deployment.fail(invariants.available, `rollingRestart: ${result.error}`);
  await operator.whenReady();
  // Another node watches the coordinator return, and then ends the record.
  await operator.wait(2000);
  const abandoned = await operator.anyMember().call((manager) => manager.rollingRestart({ abandon: true }));
  operator.hasUnfinishedRestart = !abandoned.ok;
};

/** Revokes two certificates, and readmits one. The other must stay revoked until the end of the run. */
export const revoke: Procedure = async (operator) => {
  const { coordination, shell } = operator.deployment;
  if (coordination === 'off') return;
  operator.did('revoke');
  for (const args of [
    ['revoke', 'client/stolen'],
    ['revoke', 'client/found'],
    ['readmit', 'client/found'],
  ])
    await operator.expect(invariants.serves, 150_000, async () => {
      const result = await shell.run(...args, '--data', dataDirOf(operator.anyMember()));
      if (!result.ok) await operator.repair();
      return result.ok ? null : result.error;
    });
  operator.revoked.add('client/stolen');
};

export const procedures = {
  restartNode,
  restartAll,
  replaceDisk,
  scaleOut,
  scaleIn,
  moveNode,
  rollingRestart,
};
