/** The operator removes a node once, whatever its state, while another node is absent. Afterwards no node may list it. */
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { pick } from './mix.ts';
import type { Operator } from './operator.ts';
import { type Procedure, reconfigure, victimIn, whenTolerant } from './procedures.ts';

type Condition = 'Running' | 'Crashed' | 'Paused' | 'Partitioned' | 'Revoked';

/** Long enough for gossip to declare a node dead in a cluster that has just had faults. */
const agreementMs = 90_000;
/** Longer than a node lease lasts. */
const failoverMs = 5000;

/** Takes a node away in one of three ways. @returns a function that brings it back. */
function takeAway(
  operator: Operator,
  machine: Machine,
  how: 'Crashed' | 'Paused' | 'Partitioned',
): () => void {
  const { machines, world } = operator.deployment;
  const { name: node } = machine;
  if (how === 'Crashed') {
    machine.kill(true);
    return () => operator.start(machine);
  }
  if (how === 'Paused') world.perform({ type: 'pause', node });
  else
    for (const other of machines.keys()) {
      world.cut(node, other);
      world.cut(other, node);
    }
  return () => world.perform({ type: 'calm' });
}

const remove =
  (condition: Condition): Procedure =>
  async (operator) => {
    const { deployment, prng } = operator;
    if (condition === 'Revoked' && deployment.coordination === 'off') return;
    const before = await whenTolerant(operator);
    if (before === null) return;
    const victim = victimIn(operator, before);
    const isVoter = operator.votersIn(before).includes(victim);
    if (deployment.hasAutopilot ? deployment.members.length <= deployment.mix.voters : isVoter) {
      const added = operator.newMachine();
      operator.start(added);
      if (!deployment.hasAutopilot) await reconfigure(operator, 'add', added);
    }
    const status = await whenTolerant(operator);
    if (status === null) return;
    const voters = operator.votersIn(status);
    const others = deployment.members.filter((machine) => machine !== victim);
    // One spare has to stay, to take the vote.
    const bystanders = others
      .filter((machine) => !voters.includes(machine))
      .slice(deployment.hasAutopilot ? 1 : 0);
    const absent = prng.pick(bystanders);
    operator.did(`remove${condition}`, `${victim.name} without ${absent?.name}`);
    deployment.disturb();
    deployment.expectsErrors ||= condition === 'Revoked';
    const bringBack =
      absent && takeAway(operator, absent, pick(prng, ['Crashed', 'Paused', 'Partitioned'] as const));
    if (condition !== 'Running' && condition !== 'Revoked') takeAway(operator, victim, condition);
    // The victim is no longer expected to serve.
    victim.isEnabled = false;
    const at = pick(
      prng,
      others.filter((machine) => machine !== absent),
    );
    if (condition === 'Revoked') await watchEvents(operator, at, victim);
    const options = { timeoutMs: 120_000, bar: condition === 'Revoked' };
    const result = await at.call((manager) => manager.removeNode(victim.name, options), 130_000);
    if (!result.ok) await deployment.fail(invariants.recovers, `remove ${victim.name}: ${result.error}`);
    if (condition === 'Revoked') operator.revoked.add(`node/${victim.name}`);
    else victim.kill();
    await operator.wait(prng.between(1500, 15_000));
    bringBack?.();
    deployment.world.perform({ type: 'calm' });
    await expectAgreement(operator, victim);
    if (condition === 'Revoked') {
      const added = await at.call((manager) => manager.addNode({ id: victim.name }));
      if (added.ok || !added.error.includes('is revoked'))
        await deployment.fail(invariants.revocationNamed, added.ok ? 'it was added' : added.error);
    }
    victim.kill();
    // The simulation has no TLS, so a revoked node has kept its lease until now. No status shows that it has crashed.
    if (condition === 'Revoked') await operator.wait(failoverMs);
  };

/** As an application that keeps its own list of the members. */
function watchEvents({ deployment }: Operator, at: Machine, { name }: Machine): Promise<unknown> {
  return at.call((manager) => {
    let isListed = manager.getAliveMembers().some(({ id }) => id === name);
    manager.onEvent((event) => {
      if (!('node' in event) || event.node.id !== name) return;
      if (event.type === 'Left' || event.type === 'Dead') isListed = false;
      if (event.type === 'Reaped' && isListed)
        void deployment.fail(invariants.goneBeforeReaped, `${at.name} has only reaped ${name}`);
    });
  });
}

/** Every node must list the running ones, and none the removed one. */
async function expectAgreement(operator: Operator, removed: Machine): Promise<void> {
  const { members } = operator.deployment;
  await operator.expect(invariants.membersAgree, agreementMs, async () => {
    await operator.repair();
    for (const machine of members) {
      const listed = (await operator.status(machine))?.nodes.map(({ id }) => id) ?? [];
      if (listed.includes(removed.name) || !namesOf(members).every((name) => listed.includes(name)))
        return `${removed.name} was removed, and ${machine.name} lists ${listed.join(', ')}`;
    }
    return null;
  });
}

export const removals = {
  removeRunning: remove('Running'),
  removeCrashed: remove('Crashed'),
  removePaused: remove('Paused'),
  removePartitioned: remove('Partitioned'),
  removeRevoked: remove('Revoked'),
} satisfies Record<string, Procedure>;
