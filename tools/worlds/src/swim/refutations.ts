/**
 * Checks that a suspicion ends when a message says that the member is alive with a higher incarnation (SWIM 4.2). A
 * node that ignored such messages would declare living members dead. In the end all would agree nevertheless, because
 * dead members refute, too. So this has to be checked when the message arrives.
 */
import type { World } from '@cluster/sim';
import type { Message, SwimEngine } from '@cluster/swim/internal';

/** Lets a member receive a packet, and checks the suspicions that it has to end. */
export function watchRefutations(
  world: World,
  engine: SwimEngine,
  messages: readonly Message[],
  receive: () => void,
): void {
  const refuted = refutedBy(messages, engine);
  receive();
  if (refuted.length === 0 || !engine.agentState.startsWith('running')) return;
  world.counters.add('refutationsHeard', refuted.length);
  for (const { name, incarnation, claimed } of refuted) {
    const now = engine.members().find((one) => one.name === name);
    if (now === undefined || now.incarnation >= claimed) continue;
    world.fail(
      'a refutation ends a suspicion',
      `${engine.self().name} suspects ${name} at incarnation ${incarnation}, and goes on after hearing that it is alive at ${claimed}`,
      { kind: 'member', id: name },
    );
  }
}

interface Refuted {
  readonly name: string;
  readonly incarnation: number;
  readonly claimed: number;
}

/** The members whose suspicion this message ends. */
function refutedBy(messages: readonly Message[], engine: SwimEngine): readonly Refuted[] {
  return messages.flatMap((message) => {
    if (message.type !== 'alive') return [];
    const { node: name, incarnation: claimed } = message;
    const known = engine.members().find((one) => one.name === name);
    if (known?.state !== 'Suspect' || known.incarnation >= claimed) return [];
    return [{ name, incarnation: known.incarnation, claimed }];
  });
}
