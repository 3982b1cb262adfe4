/** Faults at random times. */
import { nemesis } from '@cluster/sim';
import { namesOf } from './machine.ts';
import { sample } from './mix.ts';
import type { Operator } from './operator.ts';

/** Faults of the kinds that the seed has drawn. They end by themselves, whatever the operator is doing. */
export async function runNemesis(operator: Operator, machines = operator.deployment.members): Promise<void> {
  const { clients, deployment, prng } = operator;
  const { mix, world } = deployment;
  if (!Object.values(mix.faultWeights).includes(1)) return;
  const durationMs = prng.between(3000, 10_000);
  const nodes = namesOf(machines);
  const weights = mix.faultWeights;
  const script = nemesis(prng, { nodes, durationMs, everyMs: 1200, lastsMaxMs: 6000, weights });
  deployment.disturb();
  deployment.expectsErrors ||= script.some(({ type }) => type === 'diskFull' || type === 'diskFailing');
  for (const { atMs } of sample(prng, script, 1)) world.after(atMs - 50, () => clients.spike(80));
  world.schedule(script, (fault) => {
    deployment.note(`fault ${JSON.stringify(fault)}`);
    deployment.disturb();
    return true;
  });
  operator.did('nemesis');
  await operator.wait(durationMs + 1);
}
