// Decides which nodes hold which partition. The assignment is the state of the manager's main Raft group.
import { hash } from 'node:crypto';
import type { NodeInfo } from '@cluster/manager';

export const partitionCount = 24;
export const replicaCount = 3;
const incomingMovesMax = 2;

export const partitionOf = (key: string) => hash('sha1', key, 'buffer').readUInt32BE() % partitionCount;
export const encode = (value: unknown) => Buffer.from(JSON.stringify(value));
export const decode = <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes));

export interface Placement {
  groupId: number;
  /** Each update increments it. */
  version: number;
  /** The nodes that should hold the partition. */
  wanted: string[];
  /** The voters that the partition's leader has last confirmed. Empty until it has bootstrapped. */
  voters: string[];
  /** All nodes that may be members. Any other node asks the partition's leader whether it may delete its replica. */
  hosts: string[];
}

/** The state machine. A command is a compare-and-set, so an update that is based on an outdated placement has no effect. */
export class Assignment {
  placements: Placement[] = [];
  snapshot = () => encode(this.placements);
  restore = (bytes: Uint8Array) => (this.placements = decode(bytes));
  apply = (command: Uint8Array) => {
    for (const update of decode<Placement[]>(command))
      if (update.version === (this.placements[update.groupId]?.version ?? 0) + 1)
        this.placements[update.groupId] = update;
  };
}

export const isSettled = ({ wanted, voters, hosts }: Placement) =>
  hosts.length === replicaCount && wanted.every((id) => voters.includes(id));

/** Returns the next updates: the initial placement, or else repairs, and then moves that even out the load. */
export function plan(current: Placement[], nodes: readonly NodeInfo[], isLost: (id: string) => boolean) {
  const next = [...current];
  const alive = nodes.filter(({ state }) => state === 'Alive').map(({ id }) => id);
  const rackOf = (id: string) => nodes.find((node) => node.id === id)?.rack;
  const load = (id: string) => next.filter(({ wanted }) => wanted.includes(id)).length;
  const byLoad = (ids: string[]) => ids.toSorted((a, b) => load(a) - load(b));
  const inOtherRacks = (ids: string[]) =>
    byLoad(alive.filter((id) => ids.every((other) => rackOf(other) !== rackOf(id))));

  if (current.length === 0) {
    if (new Set(alive.map(rackOf)).size < replicaCount) return [];
    for (let groupId = 0; groupId < partitionCount; groupId++) {
      const wanted: string[] = [];
      while (wanted.length < replicaCount) wanted.push(...inOtherRacks(wanted).slice(0, 1));
      next.push({ groupId, version: 1, wanted, voters: [], hosts: wanted });
    }
    return next;
  }

  // A partition without a quorum cannot move, and must not block the moves of others.
  const movable = () => next.filter(({ voters }) => voters.filter((id) => alive.includes(id)).length >= 2);
  const incoming = (id: string) =>
    movable().filter(({ wanted, voters }) => wanted.includes(id) && !voters.includes(id)).length;
  const move = (placement: Placement, from: string, loadMax: number) => {
    const { groupId, version, wanted, hosts } = placement;
    const [to] = inOtherRacks(wanted.filter((id) => id !== from));
    if (to === undefined || load(to) > loadMax || incoming(to) >= incomingMovesMax) return false;
    next[groupId] = {
      ...placement,
      version: version + 1,
      wanted: wanted.map((id) => (id === from ? to : id)),
      hosts: [...new Set([...hosts, to])],
    };
    return true;
  };
  for (const placement of movable())
    placement.wanted.some((id) => !alive.includes(id) && isLost(id) && move(placement, id, Infinity));
  for (const placement of next)
    if (isSettled(placement) && placement.wanted.every((id) => alive.includes(id)))
      // A difference of one replica would only be moved back.
      byLoad(placement.wanted).findLast((id) => move(placement, id, load(id) - 2));
  return next.filter((placement) => placement !== current[placement.groupId]);
}
