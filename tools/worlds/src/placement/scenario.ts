/** One seed: a cluster forms, and goes through one or two rounds. After each round the faults end, and the cluster has to settle. */
import { Prng } from '@cluster/core';
import { pick } from '../cluster/mix.ts';
import { finish, settle } from './convergence.ts';
import { disasters } from './disasters.ts';
import { runNemesis, StepFaults } from './faults.ts';
import type { Fleet } from './fleet.ts';
import { invariants } from './invariants.ts';
import { drawMix, type Mix } from './mix.ts';
import { type Step, steps } from './observer.ts';
import { operations, provide } from './operations.ts';
import { Workload } from './workload.ts';

const actions = { ...operations, ...disasters };

export type ActionName = keyof typeof actions;

type Faults = 'none' | 'nemesis' | 'steps';

export interface Round {
  readonly actions: readonly ActionName[];
  readonly faults: Faults;
}

export interface Plan extends Mix {
  readonly foundingFaults: Faults;
  readonly rounds: readonly Round[];
}

/** These run under any faults. */
const changes: readonly (readonly ActionName[])[] = [
  ['grow'],
  ['drain'],
  ['drain'],
  ['loseHost'],
  ['returnLate'],
  ['returnLate'],
  ['wipeHost'],
  ['backup'],
  ['restartAll'],
  ['twoPlanners'],
  ['grow', 'wipeHost'],
  ['grow', 'loseHost'],
  ['grow', 'drain'],
  ['grow', 'backup'],
  ['cloneDisk'],
  ['oldNode'],
  ['fullTarget'],
];

/** These bring their own faults, and their checks must know all of them. */
const incidents: readonly (readonly ActionName[])[] = [
  ['drainTooMany', 'grow'],
  ['rollBackDisk'],
  ['cancelDrain'],
  ['leaveTogether'],
  ['rollingRestart'],
  ['shardOutage'],
  ['shardOutage'],
  ['mainOutage'],
  ['resetControlStore'],
  ['grow', 'resetControlStore'],
  ['restore'],
  ['restore'],
  ['destroyShards'],
];

export function drawPlan(seed: number): Plan {
  const prng = Prng.fromSeed(seed, 'placement');
  const mix = drawMix(prng);
  const drawFaults = (): Faults =>
    pick(prng, ['none', 'nemesis', 'nemesis', 'steps', 'steps', 'steps'] as const);
  const drawRound = (): Round => {
    if (mix.replicas === 3 && mix.hosts > 3 && prng.chance(0.12))
      return { actions: ['recoverShard'], faults: pick(prng, ['none', 'steps'] as const) };
    if (mix.replicas !== 'all' && prng.chance(0.05))
      return { actions: pick(prng, [['recoverMain'], ['grow', 'recoverMain']] as const), faults: 'none' };
    return prng.chance(0.65)
      ? { actions: pick(prng, changes), faults: drawFaults() }
      : { actions: pick(prng, incidents), faults: 'none' };
  };
  const rounds = Array.from({ length: prng.chance(0.15) ? 2 : 1 }, drawRound);
  if (mix.replicas === 'all' && prng.chance(0.4))
    rounds[0] = { actions: ['setNumber'], faults: drawFaults() };
  return { ...mix, foundingFaults: prng.chance(0.25) ? drawFaults() : 'none', rounds };
}

/** Many times what the longest seed needs. */
const eventsMax = 600_000;

export async function runScenario(fleet: Fleet, plan: Plan): Promise<void> {
  const { observer, prng, world } = fleet;
  const [workload, stepFaults] = [new Workload(fleet), new StepFaults(fleet)];
  const runRound = async (faults: Faults, at: readonly Step[], work?: () => Promise<void>): Promise<void> => {
    if (faults === 'steps') stepFaults.arm(at);
    await Promise.all([faults === 'nemesis' ? runNemesis(fleet) : Promise.resolve(), work?.()]);
    // The moves continue after the action, and so do the faults at their steps.
    await settle(fleet, workload);
    stepFaults.arm([]);
    if (stepFaults.endsAtMs < world.nowMs) return;
    fleet.calmSinceMs = Infinity;
    await world.wait(stepFaults.endsAtMs - world.nowMs);
    await settle(fleet, workload);
  };
  observer.onStep = (step, node, group) => {
    stepFaults.onStep(step, node, group);
    if (step !== 'opened' && prng.chance(0.5))
      world.after(prng.exponential(2), () => workload.begin(group, prng.chance(0.5) ? node : undefined));
  };
  world.onStep(() => {
    if (world.steps > eventsMax) world.fail(invariants.noStorm, `the run has taken ${eventsMax} events`);
  });
  provide(fleet, plan.hosts);
  void workload.run();
  await runRound(plan.foundingFaults, ['opened', 'founded']);
  fleet.isFormed = true;
  if (plan.caller === 'client') fleet.connectClient();
  if (plan.caller === 'gateway') fleet.add(true).start();
  await world.wait(1000);
  for (const round of plan.rounds)
    await runRound(
      round.faults,
      steps.filter((step) => step !== 'founded'),
      async () => {
        for (const action of round.actions) await actions[action](fleet, workload);
      },
    );
  await finish(fleet, workload);
}
