/**
 * Keeps session state safe while nodes are replaced one by one, also under new names. A new node is ready once every
 * session has two replicas. An old node leaves once no session depends on it.
 */
import type { Clock } from '@cluster/core';
import type { Cancellable, NodeLease, RecordsView } from '@cluster/leases';
import { nodeLeaseRecord, nodeOfLease } from '@cluster/leases/support';
import type { SessionEngine } from '@cluster/sessions';
import { slotRecord } from '@cluster/sessions/support';
import { canServe, slotObstacle } from './slot-coverage.ts';

/** Ports and settings of node replacement. */
export interface NodeReplacementOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly records: RecordsView;
  readonly lease: Pick<NodeLease, 'id' | 'isHeld'>;
  readonly engine: Pick<SessionEngine, 'isServing' | 'stopServing' | 'slots'>;
  readonly isAlive: (nodeId: string) => boolean;
  /**
   * If the control store is unreachable for this long, it is assumed not to exist, because most members run a release
   * without one. Infinity with etcd, which does not depend on the members.
   */
  readonly withoutRecordsMs: number;
}

/** What a node still served when its leave timed out. */
export interface LeftBehind {
  /** The number of its slots that had not gone to other nodes. */
  readonly slots: number;
  /** The sessions that no other node has. */
  readonly lost: readonly string[];
}

const pollMs = 50;
/** A node that has failed to renew its lease for this long stops waiting. */
const leaseLostMs = 10_000;

/** Decides when this node is ready, and when it can leave. */
export class NodeReplacement {
  readonly #options: NodeReplacementOptions;
  readonly #watch: Cancellable;
  /** The next poll of each drain. */
  readonly #polls = new Map<() => void, Cancellable>();
  /** Every session has had two replicas at some point since this node started serving. */
  #wasComplete = false;
  /** Since when the control store has not responded. */
  #unansweredMs: number | null = null;
  #isStopped = false;

  constructor(options: NodeReplacementOptions) {
    this.#options = options;
    // Recorded as soon as it is true, rather than on demand, because it may not stay true for long.
    this.#watch = options.records.onChange(() => {
      if (this.#wasComplete) this.#watch.cancel();
      else this.awaits();
    });
  }

  /**
   * What a node that has just started serving sessions waits for before it reports ready; null if nothing. An
   * orchestrator stops the next node once this one is ready, and that node may hold the only replica of a session. Once
   * ready, the node stays ready.
   */
  awaits(): string | null {
    const { engine, isAlive, lease, nodeId, records } = this.#options;
    if (this.#wasComplete || !engine.isServing || this.#lacksControlStore()) return null;
    const own = records.get(nodeLeaseRecord, nodeId)?.value;
    if (own === undefined || own.id !== lease.id || !own.sessions || !lease.isHeld())
      return 'this node cannot serve sessions yet';
    // The lease of a dead node stays valid for a few seconds. `isAlive` scans the members, so it is asked last, and once per lease.
    const alive = new Map<string | null, boolean>();
    const isOfLiveNode = (one: string | null): boolean => {
      if (one !== null && !alive.has(one)) alive.set(one, isAlive(nodeOfLease(one)));
      return alive.get(one) === true;
    };
    const obstacle =
      slotObstacle(records, (one) => records.stands(one)) ?? slotObstacle(records, isOfLiveNode);
    this.#wasComplete = obstacle === null;
    return obstacle;
  }

  /**
   * Migrates every slot and backup replica of this node to other nodes. Completes when no session depends on this node,
   * or no other node can take one.
   * @param done receives what remained at the timeout, or null.
   */
  drain(timeoutMs: number, done: (left: LeftBehind | null) => void): void {
    const { clock, engine, lease } = this.#options;
    if (!engine.isServing || lease.id === null) return done(null);
    const own = lease.id;
    const untilMs = clock.nowMs() + timeoutMs;
    engine.stopServing();
    let heldMs = clock.nowMs();
    const look = (): void => {
      this.#polls.get(look)?.cancel();
      this.#polls.delete(look);
      if (this.#isStopped || lease.id !== own || !this.#isNamed(own) || !this.#canAnotherServe())
        return done(null);
      const nowMs = clock.nowMs();
      if (lease.isHeld()) heldMs = nowMs;
      // Without a majority, no session can migrate.
      if (nowMs >= untilMs || nowMs - heldMs > leaseLostMs) return done(this.#leftBehind(own));
      this.#polls.set(look, clock.setTimer(pollMs, look));
    };
    look();
  }

  #lacksControlStore(): boolean {
    const { clock, records, withoutRecordsMs } = this.#options;
    this.#unansweredMs = records.isKnown ? null : (this.#unansweredMs ?? clock.nowMs());
    return this.#unansweredMs !== null && clock.nowMs() - this.#unansweredMs >= withoutRecordsMs;
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.cancel();
    for (const poll of this.#polls.keys()) poll();
  }

  #isNamed(own: string): boolean {
    return [...this.#options.records.all(slotRecord).values()].some(
      ({ value: { owner, copy } }) => owner === own || copy === own,
    );
  }

  /** Whether any other node could take over sessions. */
  #canAnotherServe(): boolean {
    const { nodeId, records } = this.#options;
    return [...records.all(nodeLeaseRecord)].some(([id, { value }]) => id !== nodeId && canServe(value));
  }

  #leftBehind(own: string): LeftBehind {
    const { engine, records } = this.#options;
    const held = [...records.all(slotRecord)].filter(([, { value }]) => value.owner === own);
    const lost = held
      .filter(([, { value }]) => !records.stands(value.copy))
      .flatMap(([slot]) => [...(engine.slots.get(Number(slot))?.sessions.values() ?? [])])
      .filter(({ isEnded }) => !isEnded)
      .map(({ id }) => id);
    return { slots: held.length, lost };
  }
}
