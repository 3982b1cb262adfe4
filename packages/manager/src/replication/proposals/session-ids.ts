/**
 * Keeps the session IDs of one owner distinct across Raft groups.
 *
 * A session's ID is the log index that opened it, and programs find it again in `changes()` and `apply`. Every group counts from 1, so a
 * session that is used in the wrong group could meet another one of the same owner, and get its cached results: writes would be
 * acknowledged without being applied.
 *
 * So a node skips the indexes that the owner has in other groups, and checks again once the session is committed. Of two concurrent opens
 * at one index, at least one sees the other. It discards its session, whose ID no caller gets, and opens another. All of this takes only
 * log entries that every release applies.
 *
 * Counted shards may be on other nodes, or have no quorum. So each of their groups uses only the indexes of its own residue class, which
 * needs no coordination. Only the main group can have older sessions outside its class, and every host has a replica of it.
 */
import type { Clock } from '@cluster/core';
import { Semaphore } from '../../base/semaphore.ts';
import type { Deadline } from '../../base/deadline.ts';
import { boundOwner } from '../../network/messaging/session-owner.ts';
import { firstShardGroup } from '../catalogue/catalogue.ts';
import { mainGroup } from '../durable-state.ts';
import type { LogPort } from '../ports.ts';

type Log = Pick<LogPort, 'barrier' | 'openSession' | 'position' | 'sessionOwner' | 'status'>;

/** How far to search for a tombstone. A miss loses no write, because a discarded session has no other user. */
const tombstoneDistanceMax = 1024;
/** The empty entries of one attempt must stay well below the default of `pendingProposalsMax`. */
const skipMax = 1024;

/** The owner of the session in which a replica numbers its own writes. No caller's session matches it. */
export const internalOwner = (identity: string): string => boundOwner(identity, 'own');

/** Raft cannot close a session. A later one with this owner marks it as discarded, and is evicted after it. */
const tombstoneOwner = (identity: string, clientId: number): string =>
  boundOwner(identity, `discarded.${clientId}`);

/** The session IDs of one Raft group, in a cluster with counted shards. */
export class ResidueClass {
  readonly #modulus: number;
  readonly #residue: number;
  /** An open appends up to one empty entry per shard, so a burst of them would crowd out the writes. */
  readonly #opens: Semaphore;

  constructor(clock: Clock, group: number, shardCount: number) {
    this.#modulus = shardCount + 1;
    this.#residue = group === mainGroup ? 0 : group - firstShardGroup + 1;
    this.#opens = new Semaphore(clock, 1);
  }

  has(index: number): boolean {
    return index % this.#modulus === this.#residue;
  }

  /** On a follower, the session may miss the class. */
  async open(log: Log, owner: string, deadline: Deadline): Promise<number> {
    if (this.#opens.takeNow() === null) await this.#opens.wait(deadline, 'MANAGER_NO_LEADER');
    const align = (next: number): number =>
      (this.#modulus + this.#residue - (next % this.#modulus)) % this.#modulus;
    try {
      return await log.openSession({ owner, align, timeoutMs: deadline.leftMs, signal: deadline.signal });
    } finally {
      this.#opens.release();
    }
  }
}

export class SessionIds {
  readonly #residues: ResidueClass | undefined;
  readonly #logs: () => readonly Log[];
  readonly #barrierMs: number;
  /** The owners of the opens in flight, by the index that each expects. */
  readonly #opening = new WeakMap<Log, Map<number, string>>();

  /**
   * @param logs those of the local replicas, in the same order on every node.
   * @param barrierMs how long an open waits for another group. After that it relies on the local replica, so that groups fail independently.
   * @param residues makes this the instance of one group.
   */
  constructor(logs: () => readonly Log[], barrierMs: number, residues?: ResidueClass) {
    this.#residues = residues;
    this.#logs = logs;
    this.#barrierMs = barrierMs;
  }

  /** Opens a session for a caller. @throws ClusterError that of the log. */
  async open(log: Log, owner: string, deadline: Deadline): Promise<number> {
    const { signal } = deadline;
    // Each group retries with another offset, so that nodes do not collide in lockstep.
    for (let offset = 0; ; offset = this.#logs().indexOf(log) + 1) {
      const clientId = await (this.#residues?.open(log, owner, deadline) ??
        this.#openAtFreeIndex(log, owner, offset, deadline));
      const timeoutMs = Math.max(1, Math.min(deadline.leftMs / 2, this.#barrierMs));
      const behind = this.#others(log).filter((other) => other.position().appliedIndex < clientId);
      await Promise.allSettled(behind.map((other) => other.barrier({ timeoutMs, signal })));
      if (!this.#isTaken(log, owner, clientId) && signal?.aborted !== true) return clientId;
      deadline.check('MANAGER_NO_LEADER');
      await log.openSession({ owner: tombstoneOwner(owner, clientId), timeoutMs: deadline.leftMs, signal });
    }
  }

  /** Whether the owner got this ID for another group, although it has a session with it in this one. */
  isDiscarded(log: Log, owner: string, clientId: number): boolean {
    if (!this.#isTaken(log, owner, clientId)) return false;
    const tombstone = tombstoneOwner(owner, clientId);
    for (let distance = 1; distance <= tombstoneDistanceMax; distance++)
      if (log.sessionOwner(clientId + distance) === tombstone) return true;
    return false;
  }

  /** Other entries may get ahead, so the index is only likely to be free. */
  async #openAtFreeIndex(log: Log, owner: string, offset: number, deadline: Deadline): Promise<number> {
    const call = { owner, timeoutMs: deadline.leftMs, signal: deadline.signal };
    const others = this.#others(log);
    if (others.length === 0) return log.openSession(call);
    const opening = this.#opening.get(log) ?? new Map<number, string>();
    const isUsed = (index: number): boolean =>
      others.some(
        (other) => other.sessionOwner(index) === owner || this.#opening.get(other)?.get(index) === owner,
      );
    const next = Math.max(log.status().lastIndex, [...opening.keys()].at(-1) ?? 0) + 1;
    let index = next + offset;
    while (index - next < skipMax && isUsed(index)) index++;
    this.#opening.set(log, opening.set(index, owner));
    try {
      return await log.openSession({ ...call, skip: index - next });
    } finally {
      opening.delete(index);
    }
  }

  #isTaken(log: Log, owner: string, clientId: number): boolean {
    if (this.#residues?.has(clientId) === false) return true;
    return this.#logs().some((other) => other !== log && other.sessionOwner(clientId) === owner);
  }

  #others(log: Log): readonly Log[] {
    return this.#logs().filter((other) => other !== log);
  }
}
