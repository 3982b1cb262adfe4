/**
 * Chooses the next change of the voters. A replacement is promoted before the voter that it replaces is removed, so the number of live
 * voters never falls. Voters are spread by minimising the number of pairs that share a datacenter, and then of those that share a rack.
 */
import { crowding } from '../../replication/targets/spread.ts';

/** A member of the Raft configuration, or a spare node that could become one. */
export interface Server {
  readonly id: string;
  /** `staged`: a learner that Raft promotes once it has caught up. */
  readonly role: 'voter' | 'staged' | 'spare';
  readonly datacenter: string;
  readonly rack: string;
  /**
   * `failed`: down for `replaceAfterMs`, or has left while another voter waits to leave. `stable`: up for long enough to take the vote of a
   * healthy voter.
   */
  readonly health: 'failed' | 'down' | 'up' | 'stable';
  /** It runs with `voters: { expect }`. Other nodes are never promoted, and are removed only when they have failed. */
  readonly isManaged: boolean;
  /** It is the voter that was promoted last, by the autopilot or by `addNode`. */
  readonly isNewest?: boolean;
  /** It is staged, and has stopped catching up. */
  readonly isStalled?: boolean;
  /** How often it was staged and removed again since it last became a voter. */
  readonly failures?: number;
  /**
   * For a spare, if the shards are placed. `outside`: it is not in the main group. Otherwise it is a learner, which is `idle` if it is
   * known to be in no shard.
   */
  readonly hosting?: 'outside' | 'idle' | 'busy' | undefined;
}

/** One change of the Raft configuration. */
export interface Change {
  readonly action: 'promote' | 'remove';
  readonly nodeId: string;
  /** `host`: the spare becomes a learner that is not staged. */
  readonly reason: 'host' | 'grow' | 'replace' | 'spread' | 'failed' | 'stalled' | 'surplus';
}

const isUp = ({ health }: Server): boolean => health === 'up' || health === 'stable';
const without = (servers: readonly Server[], one: Server): readonly Server[] =>
  servers.filter((other) => other !== one);

/** The first of those with the lowest cost. */
function cheapest(servers: readonly Server[], cost: (server: Server) => number): Server | undefined {
  const costs = servers.map(cost);
  return servers[costs.indexOf(costs.reduce((a, b) => Math.min(a, b), Infinity))];
}

/**
 * The healthy voter that the others can best do without. The leader stays, which saves an election. Among equals, one that was recently
 * down goes first, and the newest one last.
 */
const mostDispensable = (voters: readonly Server[], leaderId: string): Server | undefined =>
  cheapest(
    voters.filter(({ id, isManaged }) => id !== leaderId && isManaged),
    (voter) =>
      crowding(without(voters, voter)) +
      (voter.isNewest === true ? 0.2 : voter.health === 'stable' ? 0.1 : 0),
  );

/** A spare that has failed to catch up gets its next turn after all others. */
function leastFailed(spares: readonly Server[]): readonly Server[] {
  const fewest = spares.reduce((least, { failures = 0 }) => Math.min(least, failures), Infinity);
  return spares.filter(({ failures = 0 }) => failures === fewest);
}

/** The spare that spreads the voters best. */
export const bestSpare = (spares: readonly Server[], voters: readonly Server[]): Server | undefined =>
  cheapest(leastFailed(spares), (spare) => crowding([...voters, spare]));

/** Whether a majority of the voters is up. */
export function hasQuorum(servers: readonly Server[]): boolean {
  const voters = servers.filter(({ role }) => role === 'voter');
  return 2 * voters.filter(isUp).length > voters.length;
}

/**
 * The change to make now; null if there is none.
 * @param servers ordered by ID, which breaks ties.
 */
export function nextChange(servers: readonly Server[], expect: number, leaderId: string): Change | null {
  const ofVoters = nextVoterChange(servers, expect, leaderId);
  if (ofVoters !== null || servers.some(({ role }) => role === 'staged')) return ofVoters;
  const added = servers.find((server) => server.hosting === 'outside' && server.isManaged && isUp(server));
  if (added !== undefined) return { action: 'promote', nodeId: added.id, reason: 'host' };
  const lost = servers.find(({ health, hosting }) => hosting === 'idle' && health === 'failed');
  return lost === undefined ? null : { action: 'remove', nodeId: lost.id, reason: 'failed' };
}

function nextVoterChange(servers: readonly Server[], expect: number, leaderId: string): Change | null {
  const change = (
    action: Change['action'],
    server: Server | undefined,
    reason: Change['reason'],
  ): Change | null => (server === undefined ? null : { action, nodeId: server.id, reason });
  const staged = servers.filter(({ role }) => role === 'staged');
  const voters = servers.filter(({ role }) => role === 'voter');
  const failed = voters.filter(({ health }) => health === 'failed');
  const sound = voters.filter(({ health }) => health !== 'failed');
  const spares = servers.filter((server) => server.role === 'spare' && server.isManaged && isUp(server));
  if (staged.length > 0) {
    const lost = staged.find(({ health }) => health === 'failed');
    if (lost !== undefined) return change('remove', lost, 'failed');
    // A stalled learner may yet catch up, so it stays unless it blocks another change.
    const others = servers.filter(({ role }) => role !== 'staged');
    const stalled = staged.find(({ isStalled }) => isStalled === true);
    return stalled && nextChange(others, expect, leaderId) ? change('remove', stalled, 'stalled') : null;
  }
  if (voters.length > expect && failed.length > 0) return change('remove', failed[0], 'failed');
  if (sound.length < expect) {
    // Two voters are less available than one, so the cluster grows only if it can reach the next odd size.
    const isOddStep = voters.length % 2 === 1 && voters.length + 1 < expect && failed.length === 0;
    if (isOddStep && spares.length < 2) return null;
    return change('promote', bestSpare(spares, sound), failed.length > 0 ? 'replace' : 'grow');
  }
  if (!voters.every(isUp)) return null;
  if (voters.length > expect) return change('remove', mostDispensable(voters, leaderId), 'surplus');
  const afterSwap = (spare: Server): number => {
    const removed = mostDispensable([...voters, spare], leaderId);
    return removed === undefined ? Infinity : crowding(without([...voters, spare], removed));
  };
  const helpful = spares.filter((spare) => spare.health === 'stable' && afterSwap(spare) < crowding(voters));
  return change('promote', cheapest(leastFailed(helpful), afterSwap), 'spread');
}
