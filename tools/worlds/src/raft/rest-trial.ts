/**
 * What must hold for an idle group without faults: it quiesces, and no election starts. If its leader then goes silent, a node that
 * needs a leader gets a new one as fast as if the group had not quiesced.
 */
import type { World } from '@cluster/sim';
import type { RaftReplica } from '@cluster/raft/internal';
import { pass, type Scenario, until } from '../scenario.ts';

const untilRestMs = 5000;
const restsForMs = 2000;
/** An active leader sends 20 heartbeats a second to each follower, and gets as many responses. */
const messagesPerNodeMax = 10;
/** Two election timeouts at their shortest. A node that does not know that it has to wake up takes longer. */
const replacedWithinMs = 500;

export function* restTrial(world: World, replicas: ReadonlyMap<string, RaftReplica>): Scenario {
  const cores = [...replicas.values()].map(({ core }) => core);
  const terms = (): string => cores.map(({ currentTerm }) => currentTerm).join(' ');
  yield* pass(untilRestMs);
  const [before, sent] = [terms(), world.messagesSent];
  yield* pass(restsForMs);
  const messages = world.messagesSent - sent;
  if (terms() !== before || messages > messagesPerNodeMax * replicas.size)
    world.fail('a group without work rests', `${messages} messages, terms ${before}, then ${terms()}`);
  world.counters.add('rests');

  const leader = cores.find(({ role }) => role === 'leader')?.config.nodeId ?? '';
  const others = [...replicas.keys()].filter((node) => node !== leader);
  const reader = replicas.get(others.at(-1) ?? '');
  if (reader === undefined) return;
  let isAnswered = false;
  world.partition([[leader], others]);
  reader.read(({ ok }) => (isAnswered = ok));
  if (!(yield* until(() => isAnswered, replacedWithinMs)))
    world.fail(
      'a silent leader is replaced when it is needed',
      `${leader}, not within ${replacedWithinMs} ms`,
    );
  world.heal();
}
