/** Delays calls until the node knows which cluster serves them. */
import type { NodeContext } from '../../base/context.ts';
import type { Deadline } from '../../base/deadline.ts';
import type { KnownVoters } from '../../network/membership/known-voters.ts';
import { tagNames } from '../../network/membership/node-info.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { Replicas } from '../../replication/replicas.ts';
import type { BootstrapEngine } from './bootstrap-engine.ts';

export interface CallGateOptions {
  readonly context: NodeContext;
  readonly membership: MembershipPort;
  readonly messenger: MessengerComponent;
  readonly replicas: Replicas;
  readonly knownVoters: KnownVoters;
}

/** Limits the wait for promotions, which take long with much data and never come if the spares were removed. */
const growthWaitMs = 5000;

export class CallGate {
  /** Stays true until the Raft log is discarded. */
  hasReachedLog = false;
  readonly #options: CallGateOptions;
  readonly #engine: BootstrapEngine | null;
  readonly #waiting = new Set<() => void>();
  #growingSinceMs: number | null = null;
  #isStopped = false;

  /** @param engine null if bootstrap does not run. */
  constructor(options: CallGateOptions, engine: BootstrapEngine | null) {
    this.#options = options;
    this.#engine = engine;
  }

  /** Whether this node knows which Raft log it uses and, as a gateway, has reached one of its voters. */
  get isDecided(): boolean {
    if (this.#engine?.hasCluster === false) return false;
    return (this.hasReachedLog ||= this.#canReachLog());
  }

  get isAwaited(): boolean {
    return this.#waiting.size > 0;
  }

  /** Waits for `isDecided`, or until the deadline expires. */
  decided(deadline: Deadline): Promise<void> {
    return this.until(() => this.isDecided, deadline);
  }

  /** Checks the condition after every survey, until it holds or the deadline expires. */
  async until(isDone: () => boolean, deadline: Deadline): Promise<void> {
    while (!this.#isStopped && !isDone() && deadline.leftMs > 0 && deadline.signal?.aborted !== true)
      await deadline.sleep(deadline.leftMs, (wake) => {
        this.#waiting.add(wake);
        this.#engine?.scheduleSurvey();
        return () => void this.#waiting.delete(wake);
      });
  }

  wake(): void {
    for (const wake of this.#waiting) wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }

  #canReachLog(): boolean {
    const { context, knownVoters, messenger, replicas } = this.#options;
    const { voters: listed } = context.config;
    // After a failure of the Raft log, calls report it immediately.
    if (replicas.failure !== null) return true;
    // Listed voters may be down for a long time, and queries then fail immediately.
    if (listed !== undefined && (replicas.data !== null || !listed.includes(context.nodeId))) return true;
    const voters = knownVoters.all();
    if (this.#isGrowing(voters)) return false;
    return (
      replicas.data !== null ||
      voters.length === 0 ||
      knownVoters.hosts().some((id) => messenger.isConnected(id))
    );
  }

  /** Whether promotions are imminent. Calls that need a replica should not fail just before, and a join should end fault tolerant. */
  #isGrowing(voters: readonly string[]): boolean {
    const { context, membership, replicas } = this.#options;
    const expect = context.config.autopilot?.expect ?? 0;
    const count = replicas.data === null ? voters.length : (this.#engine?.situation.log?.fewestVoters ?? 0);
    if (count >= expect) return false;
    const managed = membership
      .members()
      .filter(({ state, tags }) => state === 'Alive' && tagNames.expectedVoters in tags);
    if (managed.length < expect || !managed.some(({ id }) => voters.includes(id))) return false;
    const nowMs = context.clock.nowMs();
    return nowMs - (this.#growingSinceMs ??= nowMs) < growthWaitMs;
  }
}
