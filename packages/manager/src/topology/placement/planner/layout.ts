/** The planner's input, and the cluster as it will be once the moves that are planned so far have ended. */
import type { PlacementSettings } from '../../../base/context.ts';
import type { MoveReason } from '../../../network/messaging/target-schemas.ts';
import { crowdingWith, type Site } from '../../../replication/targets/spread.ts';

/** A member of the main group or of a shard. Each reason is a phrase that names the host. */
export interface Host extends Site {
  readonly isUp: boolean;
  /** Whether the main group lists it. */
  readonly isMember: boolean;
  /** It is draining, or has been outside the main group for `replaceAfterMs`. */
  readonly mustLeave: boolean;
  readonly freeBytes: number;
  /** It may be about to report more space, as when a replica has moved away and is not deleted yet. */
  readonly isFreeingSpace: boolean;
  /** Why it takes no replica. */
  readonly refusal: string | null;
  /** Why it takes one only for a repair or a drain. */
  readonly reservation: string | null;
}

/** `unfit` may pass in a moment. A move stops waiting for a replica that is `down`, and one that has `failed` is replaced. */
export interface Fault {
  readonly severity: 'unfit' | 'down' | 'failed';
  readonly reason: string;
}

export interface Move {
  readonly group: number;
  /** The target. */
  readonly voters: readonly string[];
  readonly from: string | null;
  readonly to: string | null;
  readonly reason: MoveReason;
}

export interface ShardView {
  readonly group: number;
  /** Null if no leader with a quorum has reported. */
  readonly leaderId: string | null;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** The voters that its leader is working towards. */
  readonly target: readonly string[] | null;
  /** Its move in the last plan. */
  readonly previous: Move | null;
  readonly bytes: number;
  /** Whether its leader can send a snapshot without storing it first. */
  readonly streams?: boolean;
  /** Its size without recent growth that may be temporary. Null if no leader has reported one to this planner. */
  readonly steadyBytes: number | null;
  readonly faults: ReadonlyMap<string, Fault>;
  /** Why a host takes no replica of this shard. */
  readonly refusals: ReadonlyMap<string, string>;
}

export interface ClusterView {
  readonly replicas: number;
  readonly balanceBy: PlacementSettings['balanceBy'];
  /** Their order breaks ties. */
  readonly hosts: readonly Host[];
  readonly shards: readonly ShardView[];
  /** A backup or a rolling restart is in progress. */
  readonly isInMaintenance: boolean;
}

export interface LoadedHost extends Host {
  readonly shards: Set<ShardView>;
  /** The sum of their weights. */
  load: number;
  moves: number;
  reservation: string | null;
  storedBytes: number;
  reservedBytes: number;
}

export const movesPerHostMax = 2;
const mebi = 1024 * 1024;
/** The receiver stores a snapshot before it installs it, and Raft keeps a reserve. */
const bytesToReceive = ({ bytes }: ShardView): number => 2 * bytes + 64 * mebi;
/**
 * Below this, a host rejects writes, and the rest belongs to its Raft logs. If all voters are below it, a new replica would accept writes
 * that use up their reserves.
 */
const logReserveBytes = 16 * mebi;
/** What a sender needs: above a mebibyte, what Raft requires for a snapshot file, or else room for the entries of the move. */
function bytesToSend({ bytes, streams }: ShardView): number {
  if (bytes <= mebi) return logReserveBytes;
  return streams === true ? 4 * mebi : bytes + Math.min(Math.max(bytes, 24 * mebi), 64 * mebi);
}
/** An optional move leaves room for the host's data to grow by this much. */
const headroom = 0.25;
/** Near the reserve at which a host rejects writes, and less than any move leaves. */
const freeBytesMin = 48 * mebi;
/** The size of a shard that weighs 1. */
const unit = { ofMean: 0.25, bytesMin: 64 * mebi };

/** With less free space, a host is short. It is half the headroom, so a replica that a host has given away cannot return. */
export const shortBelowBytes = ({ storedBytes }: LoadedHost): number =>
  Math.max(freeBytesMin, (headroom / 2) * storedBytes);

export const isIdle = ({ moves }: LoadedHost): boolean => moves < movesPerHostMax;
/** The imbalance is the sum of `load² / capacity` over all hosts. These are its changes, per unit of the replica's weight. */
export const costOfAdding = ({ capacity, load }: LoadedHost, weight: number): number =>
  (2 * load + weight) / capacity;
export const gainOfRemoving = ({ capacity, load }: LoadedHost, weight: number): number =>
  (2 * load - weight) / capacity;

/** The first of those whose costs are lowest, compared in their order. */
export function cheapest<T>(items: Iterable<T>, costsOf: (item: T) => readonly number[]): T | undefined {
  let best: { readonly item: T; readonly costs: readonly number[] } | undefined;
  for (const item of items) {
    const costs = costsOf(item);
    const difference =
      best?.costs.reduce((first, cost, at) => first || (costs[at] as number) - cost, 0) ?? -1;
    if (difference < 0) best = { item, costs };
  }
  return best?.item;
}

export class Layout {
  readonly hosts: readonly LoadedHost[];
  readonly moves = new Map<number, Move>();
  /** Why a shard's move cannot begin, or is cancelled. */
  readonly waits = new Map<number, { readonly reason: MoveReason; readonly problem: string }>();
  /** Whether any shard weighs more than 1. */
  readonly isWeighted: boolean;
  readonly #byId: ReadonlyMap<string, LoadedHost>;
  readonly #isBySize: boolean;
  readonly #unitBytes: number;

  constructor({ balanceBy, hosts, shards }: ClusterView) {
    const sizes = shards.flatMap(({ steadyBytes }) => steadyBytes ?? []);
    const meanBytes = sizes.reduce((sum, bytes) => sum + bytes / sizes.length, 0);
    this.#isBySize = balanceBy === 'size';
    this.#unitBytes = this.#isBySize ? Math.max(unit.bytesMin, unit.ofMean * meanBytes) : Infinity;
    this.isWeighted = shards.some((shard) => this.weightOf(shard) > 1);
    this.hosts = hosts.map((host) => ({
      shards: new Set(),
      load: 0,
      moves: 0,
      storedBytes: 0,
      reservedBytes: 0,
      ...host,
    }));
    this.#byId = new Map(this.hosts.map((host) => [host.id, host]));
    for (const shard of shards)
      for (const host of this.hostsOf(shard.target ?? [...shard.voters, ...shard.learners])) {
        host.shards.add(shard);
        host.load += this.weightOf(shard);
        host.storedBytes += shard.bytes;
      }
  }

  /** Small shards all weigh 1, so they are balanced by count. */
  weightOf({ steadyBytes }: ShardView): number {
    return Math.max(1, (steadyBytes ?? 0) / this.#unitBytes);
  }

  /** Whether it is so short of disk space that it gives replicas away. */
  isShort(host: LoadedHost): boolean {
    return this.#isBySize && host.freeBytes < shortBelowBytes(host);
  }

  /** Whether a voter has the space for a snapshot. A leader without it transfers its leadership. */
  canSend(shard: ShardView): boolean {
    return this.hostsOf(shard.voters).some(({ freeBytes }) => freeBytes >= bytesToSend(shard));
  }

  keepsHeadroom(shard: ShardView, host: LoadedHost): boolean {
    return this.#neededBytes(shard, host, true) <= host.freeBytes;
  }

  /** A large shard needs headroom for itself too, or it could make an empty host short. */
  #neededBytes(shard: ShardView, host: LoadedHost, hasHeadroom: boolean): number {
    const storedBytes = host.storedBytes + (this.weightOf(shard) > 1 ? shard.bytes : 0);
    return bytesToReceive(shard) + host.reservedBytes + (hasHeadroom ? headroom * storedBytes : 0);
  }

  hostsOf(ids: readonly (string | null)[]): LoadedHost[] {
    return ids.map((id) => this.#byId.get(id ?? '')).filter((host) => host !== undefined);
  }

  /** The host that gives up the replica, or else the leader, which sends the snapshot. */
  sourceOf({ faults, leaderId }: ShardView, from: string | null): LoadedHost | undefined {
    return this.hostsOf([from === null || faults.has(from) ? leaderId : from])[0];
  }

  /** Why this host cannot receive this shard; null if it can. */
  obstacle(shard: ShardView, host: LoadedHost, isOptional: boolean): string | null {
    const refusal = host.refusal ?? shard.refusals.get(host.id) ?? (isOptional ? host.reservation : null);
    const needed = this.#neededBytes(shard, host, isOptional);
    if (refusal !== null || needed <= host.freeBytes) return refusal;
    return `${host.id} needs ${Math.ceil(needed / mebi)} MiB of free disk space, and has ${Math.floor(host.freeBytes / mebi)} MiB`;
  }

  /** The member that the others can best do without. @param preferred these stay, unless they have to go. */
  mostDispensable(
    shard: ShardView,
    members: readonly string[],
    preferred: readonly string[],
  ): string | undefined {
    const hosts = this.hostsOf(members);
    return cheapest(hosts, (host) => [
      host.mustLeave ? -1 - Number(shard.faults.has(host.id)) : 0,
      Number(preferred.includes(host.id)),
      Number(host.isMember),
      -crowdingWith(hosts, host),
      -Number(this.isShort(host)),
      -(host.shards.has(shard) ? gainOfRemoving : costOfAdding)(host, this.weightOf(shard)),
      Number(host.id === shard.leaderId),
    ])?.id;
  }

  add(shard: ShardView, move: Omit<Move, 'group'>): void {
    this.moves.set(shard.group, { ...move, group: shard.group });
    for (const host of this.hosts) {
      const isVoter = move.voters.includes(host.id);
      host.load += (Number(isVoter) - Number(host.shards.has(shard))) * this.weightOf(shard);
      if (isVoter) host.shards.add(shard);
      else host.shards.delete(shard);
      if (host.shards.has(shard) && !shard.voters.includes(host.id))
        host.reservedBytes += bytesToReceive(shard);
    }
    for (const host of new Set([this.sourceOf(shard, move.from), ...this.hostsOf([move.to])]))
      if (host) host.moves++;
  }
}
