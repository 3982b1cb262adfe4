/** What must hold for shards that share keepalives: the traffic of a node's other groups never stands in for a shard's own messages. */
import type { World } from '@cluster/sim';
import { eagerTrial } from '../raft/eager-trial.ts';
import { pass, type Scenario, until } from '../scenario.ts';
import type { Group } from './group.ts';

/** Longer than the backoff after a few failed attempts. */
const quiescesWithinMs = 10_000;
/** A quiescent period, and two election timeouts at their longest. */
const replacedWithinMs = 2100;
/** Two election timeouts at their shortest, and much less than a quiescent period. */
const replacedAfterWriteMs = 500;
const afterWriteMs = 200;

/** @param plainNode a node without keepalives. */
export function* quiescenceTrial(world: World, shard: Group, plainNode: string | undefined): Scenario {
  const cores = [...shard.replicas.values()].map(({ core }) => core);
  const quiesce = function* (): Scenario {
    if (!(yield* until(() => cores.every(({ isQuiescent }) => isQuiescent), quiescesWithinMs)))
      world.fail('a settled shard quiesces', shard.describe());
  };
  const isElected = (term: number): boolean => cores.some(({ currentTerm }) => currentTerm > term);
  const latestTerm = (): number => Math.max(...cores.map(({ currentTerm }) => currentTerm));

  yield* quiesce();
  const [[stuck = ''], stuckTerm] = [shard.leaders, latestTerm()];
  shard.stuckNode = stuck;
  if (!(yield* until(() => isElected(stuckTerm), replacedWithinMs)))
    world.fail('a stuck leader on a live node is replaced', `${stuck}, not within ${replacedWithinMs} ms`);
  shard.stuckNode = null;
  world.counters.add('stuckLeaders');
  yield* quiesce();
  if (plainNode === undefined) return yield* eagerTrial(world, shard.replicas);

  const [[leader = ''], term] = [shard.leaders, latestTerm()];
  const others = [...shard.replicas.keys()].filter((node) => node !== leader);
  shard.replicas.get(leader)?.barrier(() => undefined);
  yield* pass(afterWriteMs);
  world.partition([[leader], others]);
  const plain = shard.replicas.get(plainNode)?.core;
  if (leader !== plainNode && !(yield* until(() => plain?.leaderId !== leader, replacedAfterWriteMs)))
    world.fail(
      'a node without keepalives notices a silent leader after a write',
      `${plainNode} follows ${leader}`,
    );
  if (!(yield* until(() => isElected(term), replacedWithinMs)))
    world.fail('a silent leader is replaced', leader);
  world.counters.add('plainNodes');
  world.heal();
}
