/**
 * The README's form: nodes without a database or a data directory, which all know one seed address. They are redeployed one at a time in
 * any order, and in the end a majority of the voters may crash together, or all of them while a spare holds a lock.
 */
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { sample, type StatelessPlan } from './mix.ts';
import type { NodeProcess } from './node-process.ts';
import type { Operator } from './operator.ts';

/** Shorter than the longest downtime, so that a spare sometimes replaces a voter. */
const replaceAfterMs = 10_000;

export async function runStateless(operator: Operator, plan: StatelessPlan): Promise<void> {
  const { deployment } = operator;
  const settings = {
    voters: { expect: 3, replaceAfterMs },
    ...(plan.form === 'alone' && { bootstrap: plan.form }),
  };
  const machines = Array.from({ length: plan.nodes }, () => deployment.add(settings));
  let isLoaded = true;
  deployment.onServing = (process) => void use(operator, plan, process, () => isLoaded);
  for (const machine of machines) {
    machine.settings = { ...machine.settings, join: [(machines[0] as Machine).address] };
    machine.start();
  }
  await expectOneCluster(operator, plan);
  for (const { node, isGraceful, downMs } of plan.redeploys) {
    const machine = machines[node] as Machine;
    operator.did(node === 0 ? 'redeploySeed' : 'redeployStateless', machine.name);
    if (isGraceful) await machine.shutDown();
    else machine.kill();
    await operator.wait(downMs);
    machine.start();
    await operator.expect(invariants.seedRejoins, 5000, async () => {
      const result = await machine.call((manager) => manager.getAliveMembers().length);
      return result.ok && result.value > 1 ? null : `${machine.name} is alone`;
    });
    await expectOneCluster(operator, plan);
  }
  // Restarted nodes that meet only each other may form a second cluster, which must not be used: see `start.md`.
  isLoaded = false;
  if (plan.losesMajority) await loseMajority(operator, plan);
  else if (plan.use === 'locks' && plan.form === 'expect') await restartVoters(operator, plan);
}

/** The voters bootstrap a new cluster, which knows nothing of the lock that a spare holds. */
async function restartVoters(operator: Operator, plan: StatelessPlan): Promise<void> {
  const { clients, deployment } = operator;
  const status =
    (await operator.whenReady(1)) ?? (await deployment.fail(invariants.serves, 'status() fails'));
  const voters = operator.votersIn(status);
  const spare = deployment.members.find((machine) => !voters.includes(machine));
  if (spare === undefined) return;
  const lockAt = (machine: Machine, durationMs: number): Promise<void> =>
    operator.expectCall(invariants.serves, machine, 'locks', () =>
      clients.locks.hold(machine.process as NodeProcess, durationMs),
    );
  await lockAt(spare, 10_000);
  operator.did('restartStatelessVoters', `${spare.name} holds the lock`);
  deployment.expectsErrors = true;
  for (const voter of voters) voter.kill();
  await operator.wait(100);
  for (const voter of voters) {
    voter.settings = { ...voter.settings, join: voters.map(({ address }) => address) };
    voter.start();
  }
  await lockAt(voters[0] as Machine, 0);
  await expectOneCluster(operator, plan);
}

async function use(
  { clients, prng }: Operator,
  plan: StatelessPlan,
  process: NodeProcess,
  isLoaded: () => boolean,
): Promise<void> {
  const { api } = process;
  // The documented window, in which a seed without `join` accepts writes alone.
  while (
    plan.use === 'writes' &&
    plan.form === 'alone' &&
    api.leadership.status().voters.join() === process.name
  )
    await process.sleep(100);
  while (plan.use !== 'nothing' && isLoaded() && !process.isStopping) {
    const call =
      plan.use === 'locks'
        ? clients.locks.hold(process, prng.exponential(300))
        : api.propose(Uint8Array.of(1));
    await call.catch(() => undefined);
    await process.sleep(prng.exponential(1500));
  }
}

/** Every node sees all others and is ready, and one is the leader. Then each serves a call. */
async function expectOneCluster(operator: Operator, plan: StatelessPlan): Promise<void> {
  const { clients, deployment } = operator;
  const { members } = deployment;
  await operator.expect(invariants.recovers, 60_000, async () => {
    const views = await Promise.all(
      members.map((machine) =>
        machine.call(async (manager) => ({
          alive: manager.getAliveMembers().length,
          isLeader: manager.leadership.status().isLeader,
          tolerates: manager.survives().nodes,
          reasons: (await manager.healthCheck()).reasons,
        })),
      ),
    );
    const isWhole = views.every(
      (view) =>
        view.ok &&
        view.value.alive === members.length &&
        view.value.tolerates >= 1 &&
        view.value.reasons.length === 0,
    );
    const leaders = views.filter((view) => view.ok && view.value.isLeader);
    return isWhole && leaders.length === 1 ? null : JSON.stringify(views);
  });
  if (plan.use !== 'nothing')
    for (const machine of members)
      await operator.expectCall(invariants.serves, machine, plan.use, (manager) =>
        plan.use === 'locks'
          ? clients.locks.hold(machine.process as NodeProcess, 0)
          : manager.propose(Uint8Array.of(1)),
      );
}

async function loseMajority(operator: Operator, plan: StatelessPlan): Promise<void> {
  const { deployment, prng } = operator;
  const status =
    (await operator.whenReady(1)) ?? (await deployment.fail(invariants.serves, 'status() fails'));
  const victims = sample(prng, operator.votersIn(status), 2);
  operator.did(plan.use === 'nothing' ? 'loseUnusedMajority' : 'loseUsedMajority', namesOf(victims).join());
  for (const victim of victims) victim.kill();
  for (const victim of victims) {
    await operator.wait(prng.exponential(1000));
    victim.start();
  }
  if (plan.use === 'nothing') return expectOneCluster(operator, { ...plan, use: 'locks' });
  await operator.wait(20_000);
  const line = deployment.timeline.find((one) => one.includes('starting over'));
  if (line !== undefined) await deployment.fail(invariants.dataKept, line);
}
