/**
 * What a node knows about the history of its replica of one placed shard, from two sources.
 *
 * - The *floor* in the main log is the shard's last finished move. It stops former hosts that reach no current one.
 * - A *witness* is the history of another replica. It needs no main log, which may have been reverted too.
 *
 * A replica that contradicts either is *superseded*: it does not serve, change its members, or report a configuration.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { controlMessages } from '../../messaging/control-messages.ts';
import type { Floor, FloorRequest, ReplicaHistory } from '../../messaging/lineage-schemas.ts';
import { type Reply, tryControl } from '../../messaging/peer-support.ts';
import type { MessengerComponent } from '../../messaging/ports.ts';
import type { CompleteLog } from '../ports.ts';
import type { Lineage } from '../raft-adapter.ts';
import { descendsFrom, isOutdated, isUnknown, reachesFloor, relationOf, shareEpoch } from './descent.ts';

export interface ReplicaLineageOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'isConnected' | 'request'>;
  readonly floor: () => Floor | null;
  /** Never rejects. */
  readonly recordFloor: (request: FloorRequest) => Promise<void>;
  /** The replica may have become superseded, or may have to be set aside. */
  readonly onChange: () => void;
  readonly onBug: (error: unknown) => void;
}

export interface RunningReplica {
  readonly log: Pick<CompleteLog, 'onEvent' | 'status'>;
  readonly history: () => ReplicaHistory;
}

interface ReportedMembers {
  readonly boot: string;
  readonly index: number;
  readonly voters: readonly string[];
}

/**
 * What the history of a shard's leader says about the local replica.
 * - `proved`: it has all that the replica knows to be committed.
 * - `assumed`: nothing contradicts that, but 0.8 has written the replica's entries, so they have no epoch in common.
 * - `unprovable`: the epochs that could show this are pruned or lost, or the replica cannot be opened.
 * - `unsupported`: the leader runs 0.8.
 * - `unproved`: it does not respond, or lacks such entries.
 */
export type Proof = 'proved' | 'assumed' | 'unprovable' | 'unsupported' | 'unproved';

const call = { timeoutMs: 2000, failFast: true, priority: 'High' } as const;
const recheckMs = { first: 100, last: 5000 };

export class ReplicaLineage {
  readonly #options: ReplicaLineageOptions;
  #running: RunningReplica | null = null;
  /** Of the replica that was closed last. */
  #closed: ReplicaHistory | null = null;
  /** By node: the histories with committed entries that the replica lacks. They outlive it, because it may open again. */
  readonly #witnesses = new Map<string, ReplicaHistory>();
  /** By node: what it had reported when it was last asked. */
  readonly #asked = new Map<string, string>();
  readonly #due = new Set<string>();
  /** The replica has no leader, and cannot follow the one that has contacted it. */
  #isStranded = false;
  #isRecordingFloor = false;
  #wasSuperseded = false;
  #timer: TimerHandle | null = null;
  #delayMs = recheckMs.first;

  constructor(options: ReplicaLineageOptions) {
    this.#options = options;
  }

  opened(replica: RunningReplica): void {
    this.#running = replica;
    this.#closed = null;
    this.#isStranded = false;
    this.#asked.clear();
    replica.log.onEvent(() => this.#running === replica && this.check());
    this.check();
  }

  closed(): void {
    this.#closed = this.history ?? this.#closed;
    this.#running = null;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** The closed replica was deleted or set aside. */
  ended(): void {
    this.#closed = null;
    this.#isStranded = false;
  }

  /** Null unless the replica is open. */
  get history(): ReplicaHistory | null {
    return this.#running?.history() ?? null;
  }

  get isSuperseded(): boolean {
    const own = this.history;
    if (own === null || own.log === null) return false;
    const contradicts = (other: Lineage): boolean =>
      ['overruled', 'fork'].includes(relationOf(own.lineage, other));
    if (this.#witnessesOf(own).some(contradicts)) return true;
    const floor = this.#floorOf(own);
    return floor !== null && !reachesFloor(own.lineage, floor) && !this.#isOfFork(floor, own);
  }

  /** Why the replica, open or closed, can never follow its shard again; null if it may. */
  get setAsideReason(): 'forked' | 'unprovable' | null {
    const own = this.history ?? this.#closed;
    if (own === null) return null;
    if (this.#witnessesOf(own).some((other) => relationOf(own.lineage, other) === 'fork')) return 'forked';
    return this.#isStranded ? 'unprovable' : null;
  }

  /** Whether it is superseded for good, unlike a follower that only lags. */
  get isFork(): boolean {
    if (this.#running === null || !this.isSuperseded) return false;
    return this.#running.log.status().role === 'leader' || this.setAsideReason === 'forked';
  }

  /** Takes note of another node's replica. */
  witness(nodeId: string, history: ReplicaHistory | null): void {
    if (history === null || history.log === null) return;
    this.#witnesses.set(nodeId, history);
    this.check();
  }

  /** Asks a node for its history once for each configuration that it reports, unless this replica has the same. */
  noteReport(nodeId: string, { boot, index, voters }: ReportedMembers): void {
    const report = `${boot} ${index} ${voters.join()}`;
    if (this.#running === null || this.#asked.get(nodeId) === report) return;
    this.#asked.set(nodeId, report);
    const own = this.#running.log.status();
    if (own.lastIndex > 0 && (own.membersIndex !== index || own.voters.join() !== voters.join()))
      this.#poll(nodeId).catch(this.#options.onBug);
  }

  /** For `LeaderGate`. */
  verifyLeader(from: string, term: number, onVerdict: (isProved: boolean) => void): void {
    const running = this.#running;
    const decide = (reply: Reply<ReplicaHistory | null>): boolean => {
      if (running === null || running !== this.#running) return false;
      const { leaderId, learners, standing, voters } = running.log.status();
      // 0.8 has no proof, but a node from outside at least must not take a voter from its leader.
      const isPlausible =
        leaderId === null || standing !== 'voter' || [...voters, ...learners].includes(from);
      if (reply.type === 'unsupported') return isPlausible;
      if (reply.type !== 'response' || reply.value?.term !== term) return false;
      const [own, leader] = [running.history(), reply.value];
      // Raft compares log IDs itself.
      if (own.log !== null && leader.log !== null && own.log !== leader.log) return true;
      if (own.log === null && own.lineage.commitIndex === 0) return true;
      if (descendsFrom(leader.lineage, own.lineage))
        return isPlausible || shareEpoch(own.lineage, leader.lineage);
      if (leaderId === null && own.log === leader.log && isOutdated(own.lineage, leader.lineage)) {
        this.#isStranded = true;
        this.#options.onChange();
      }
      return false;
    };
    this.#exchange(from)
      .then((reply) => onVerdict(decide(reply)))
      .catch(this.#options.onBug);
  }

  /** For a deletion. Only the result for a closed replica is final. */
  async proofAt(leaderId: string): Promise<Proof> {
    const reply = await this.#exchange(leaderId);
    const own = this.history ?? this.#closed;
    if (own === null || isUnknown(own.lineage)) return 'unprovable';
    if (reply.type === 'unsupported') return 'unsupported';
    if (reply.type !== 'response' || reply.value === null) return 'unproved';
    const { lineage } = reply.value;
    if (isOutdated(own.lineage, lineage)) return 'unprovable';
    if (!descendsFrom(lineage, own.lineage)) return 'unproved';
    // Without a committed log ID, it has at most the restored entries with which the leader's log began.
    return own.log === null || shareEpoch(own.lineage, lineage) ? 'proved' : 'assumed';
  }

  /** Call it when the replica, the floor or a witness has changed. */
  check(): void {
    if (this.#running === null || (this.#timer !== null && this.#delayMs === recheckMs.first)) return;
    this.#checkAfter(recheckMs.first);
  }

  #checkAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#delayMs = delayMs;
    this.#timer = this.#options.clock.setTimer(delayMs, () => {
      this.#timer = null;
      const { isSuperseded } = this;
      if (isSuperseded || this.#wasSuperseded) this.#options.onChange();
      this.#wasSuperseded = isSuperseded;
      for (const nodeId of this.#due) this.#poll(nodeId).catch(this.#options.onBug);
      // Raft has no event for a commit.
      if (isSuperseded || this.#advanceFloor()) this.#checkAfter(Math.min(2 * delayMs, recheckMs.last));
    });
  }

  async #poll(nodeId: string): Promise<void> {
    this.#due.delete(nodeId);
    if ((await this.#exchange(nodeId)).type !== 'failed') return;
    // A node reports again when it reconnects.
    if (!this.#options.messenger.isConnected(nodeId)) return void this.#asked.delete(nodeId);
    this.#due.add(nodeId);
    this.check();
  }

  async #exchange(nodeId: string): Promise<Reply<ReplicaHistory | null>> {
    const { group, messenger } = this.#options;
    const request = { group, history: this.history };
    const reply = await tryControl(messenger, nodeId, controlMessages.replicaHistory, request, call);
    if (reply.type === 'response') this.witness(nodeId, reply.value);
    return reply;
  }

  /** Also drops those that can tell nothing more, which is all of them in a healthy shard. */
  #witnessesOf(own: ReplicaHistory): readonly Lineage[] {
    for (const [nodeId, { lineage, log }] of this.#witnesses)
      if (
        own.log !== null &&
        (log !== own.log || descendsFrom(own.lineage, lineage) || isOutdated(lineage, own.lineage))
      )
        this.#witnesses.delete(nodeId);
    return own.log === null ? [] : Array.from(this.#witnesses.values(), ({ lineage }) => lineage);
  }

  #floorOf({ log }: ReplicaHistory): Floor | null {
    const floor = this.#options.floor();
    return floor?.log === log ? floor : null;
  }

  /** A fork can record a floor in a main log that has lost the true one. */
  #isOfFork(floor: Floor, own: ReplicaHistory): boolean {
    return (
      !reachesFloor(own.lineage, floor) &&
      this.#witnessesOf(own).some(
        (other) => reachesFloor(other, floor) && relationOf(own.lineage, other) === 'original',
      )
    );
  }

  /** The leader records each finished move, and any replica replaces the floor of a fork. @returns whether that is still due. */
  #advanceFloor(): boolean {
    const { floor: recorded, group, onBug, recordFloor } = this.#options;
    const [own, status] = [this.history, this.#running?.log.status()];
    if (own === null || own.log === null || status === undefined) return false;
    const { commitIndex, epochs } = own.lineage;
    const { learners, membersIndex, role } = status;
    const current = this.#floorOf(own);
    const hasMoved = role === 'leader' && learners.length === 0 && membersIndex > (current?.index ?? 0);
    if (!hasMoved && (current === null || !this.#isOfFork(current, own))) return false;
    const epoch = epochs.findLast(({ index }) => index <= commitIndex);
    if (epoch === undefined || membersIndex > commitIndex || this.#isRecordingFloor) return true;
    const floor = {
      log: own.log,
      id: epoch.id,
      term: epoch.term,
      index: Math.max(epoch.index, membersIndex),
    };
    this.#isRecordingFloor = true;
    recordFloor({ group, floor, previous: recorded() })
      .finally(() => (this.#isRecordingFloor = false))
      .catch(onBug);
    return true;
  }
}
