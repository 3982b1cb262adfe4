/**
 * What must hold for a group that quiesces eagerly: it quiesces right after a write, also without one follower, and fails over as
 * fast as a group that keeps sending heartbeats.
 */
import type { World } from '@cluster/sim';
import type { RaftCore, RaftReplica } from '@cluster/raft/internal';
import { pass, type Scenario, until } from '../scenario.ts';

const settleMs = 3000;
const writesMax = 3;
/** Much less than the idle period of any other group. */
const quiescesWithinMs = 200;
/** A follower is unreachable after the longest election timeout. */
const unreachableMs = 600;
/** Two election timeouts at their shortest, and much less than a quiescent period. */
const replacedWithinMs = 500;
/** A quiescent period, the longest election timeout, and a quorum check. */
const stepsDownWithinMs = 2000;

export function* eagerTrial(world: World, replicas: ReadonlyMap<string, RaftReplica>): Scenario {
  const cores = [...replicas.values()].map(({ core }) => core);
  const nameOf = ({ config }: RaftCore): string => config.nodeId;
  const othersThan = (core: RaftCore): string[] => cores.filter((one) => one !== core).map(nameOf);
  const quiesce = function* (leader: RaftCore, withinMs: number, unreachable?: RaftCore): Scenario {
    const isDurable = (core: RaftCore): boolean =>
      core === unreachable || core.durableIndex >= leader.lastIndex;
    // A disk may stall for seconds, and the group has not settled until then. The trial needs a write without a stall.
    for (let attempt = 0; attempt < writesMax; attempt++) {
      let isApplied = false;
      const startMs = world.nowMs;
      replicas.get(nameOf(leader))?.barrier(({ ok }) => (isApplied = ok));
      yield* until(() => isApplied && cores.every(isDurable), settleMs);
      if (world.nowMs - startMs < quiescesWithinMs) break;
    }
    if (!(yield* until(() => leader.isQuiescent, withinMs)))
      world.fail('a settled shard quiesces', `${nameOf(leader)}, not within ${withinMs} ms of a write`);
  };

  yield* pass(settleMs);
  const leader = cores.find(({ role }) => role === 'leader');
  const follower = cores.find(({ role }) => role === 'follower');
  if (leader === undefined || follower === undefined || leader.configuration.voters.length < 3) return;
  const term = leader.currentTerm;

  world.partition([[nameOf(follower)], othersThan(follower)]);
  yield* quiesce(leader, unreachableMs + quiescesWithinMs, follower);
  // The follower now campaigns among the others, and the leader does not hear it.
  world.heal();
  world.cut(nameOf(follower), nameOf(leader));
  world.cut(nameOf(leader), nameOf(follower));
  yield* pass(settleMs);
  if (leader.role !== 'leader' || leader.currentTerm !== term)
    world.fail('a quiescent leader with a majority stays', `${nameOf(leader)} has lost term ${term}`);
  world.heal();
  yield* pass(settleMs);

  yield* quiesce(leader, quiescesWithinMs);
  world.partition([[nameOf(leader)], othersThan(leader)]);
  if (!(yield* until(() => cores.some(({ currentTerm }) => currentTerm > term), replacedWithinMs)))
    world.fail(
      'a leader that falls silent after a write is replaced in time',
      `${nameOf(leader)}, not within ${replacedWithinMs} ms`,
    );
  if (leader.config.checkQuorum && !(yield* until(() => leader.role !== 'leader', stepsDownWithinMs)))
    world.fail('a quiescent leader without a majority steps down', nameOf(leader));
  world.counters.add('eagerRests');
  world.heal();
}
