/** What may follow a removal: a new machine takes the name while the old one returns, or the cluster becomes idle. */
import { invariants } from './invariants.ts';
import { namesOf } from './machine.ts';
import { pick } from './mix.ts';
import { type Procedure, reconfigure, whenTolerant } from './procedures.ts';

/** A voter is lost and removed. Its successor has no `join` list, and is added by its address. Then the removed disk boots elsewhere. */
const bootRemovedMachine: Procedure = async (operator) => {
  const { deployment, prng } = operator;
  const status = await whenTolerant(operator);
  if (status === null) return;
  const successor = pick(prng, operator.votersIn(status));
  const { address: addr, name: id, settings } = successor;
  const at = pick(
    prng,
    deployment.members.filter((machine) => machine !== successor),
  );
  operator.did('bootRemovedMachine', id);
  deployment.disturb();
  deployment.expectsErrors = true;
  successor.kill(true);
  const old = deployment.add(
    { ...settings, nodeId: id, join: deployment.seedsAmong(deployment.members) },
    true,
  );
  successor.copyDisk(deployment.newDirectory()).putBack(old);
  await operator.expectCall(invariants.recovers, at, `remove ${id}`, (manager) => manager.removeNode(id));
  await operator.expectCall(invariants.membersAgree, at, `drop ${id}`, async (manager) => {
    if ((await manager.status()).nodes.some((node) => node.id === id)) throw new Error('it is still listed');
  });

  successor.wipe();
  successor.settings = { ...successor.settings, join: [], ...(!deployment.hasAutopilot && { voters: [] }) };
  successor.start();
  const added = await at.call((manager) => manager.addNode({ id, addr }, { timeoutMs: 120_000 }), 130_000);
  if (!added.ok) await deployment.fail(invariants.addedByAddress, `add ${id}: ${added.error}`);
  await operator.expect(invariants.recovers, 90_000, () => operator.repair());

  // With a surplus voter, the leader may take the successor's vote, and with it the name's protection while it is down.
  const mayBeDown = !deployment.hasAutopilot || deployment.members.length === deployment.mix.voters;
  if (mayBeDown && prng.chance(0.4)) successor.kill(true);
  const { process } = successor;
  old.start();
  await operator.expect(invariants.successorKept, 20_000, async () => {
    if (successor.exitError !== null || successor.process !== process)
      await deployment.fail(invariants.successorKept, `the new ${id} has exited: ${successor.exitError}`);
    return old.exitError === null ? `the removed ${id} is running` : null;
  });
  old.kill();
  operator.start(successor);
};

const idleCloseMs = 20_000;

/** Gateways without clients have all been connected, and are idle after a removal. Then one sends a message to another. */
const messageAfterRemoval: Procedure = async (operator) => {
  const { deployment } = operator;
  const status = await operator.whenReady();
  if (status === null) return;
  const settings = {
    voters: namesOf(operator.votersIn(status)),
    join: deployment.seedsAmong(deployment.members),
    coordination: false,
    messaging: { idleCloseMs },
  } as const;
  const [removed, from, to] = [
    deployment.add(settings, true),
    deployment.add(settings, true),
    deployment.add(settings, true),
  ];
  const gateways = [from, to, deployment.add(settings, true)];
  operator.did('messageAfterRemoval');
  deployment.disturb();
  for (const machine of [removed, ...gateways]) machine.start();
  await operator.wait(5000);
  await removed.shutDown();
  await reconfigure(operator, 'remove', removed);
  const message = { kind: 'Custom', topic: 'hello', body: new Uint8Array(1) } as const;
  for (const machine of gateways)
    await machine.call((manager) => manager.onMessage('Custom', () => undefined));
  await operator.expectCall(invariants.serves, from, 'a broadcast', (manager) =>
    manager.broadcastMessage(message),
  );
  await operator.wait(1.5 * idleCloseMs);
  const opened: string[] = [];
  await from.call((manager) =>
    manager.onEvent((event) => {
      if (event.type === 'PeerUp' && namesOf(gateways).includes(event.nodeId)) opened.push(event.nodeId);
    }),
  );
  await operator.expectCall(invariants.serves, from, 'a message', (manager) =>
    manager.sendMessage(to.name, message),
  );
  await operator.wait(2000);
  if (opened.length > 1)
    await deployment.fail(invariants.idleStaysIdle, `${from.name} has connected to ${opened.join(', ')}`);
  await Promise.all(gateways.map((machine) => machine.shutDown()));
};

export const afterRemovals = { bootRemovedMachine, messageAfterRemoval } satisfies Record<string, Procedure>;
