/** Graceful leave: waits until the other voters can spare this node, hands over its work, and announces that it leaves. */
import type { ClusterError, EventHub } from '@cluster/core';
import type { Coordination } from '@cluster/leases';
import { farewellMs } from '../config.ts';
import type { NodeContext } from '../context.ts';
import { Deadline } from '../deadline.ts';
import { managerError } from '../errors.ts';
import type { MembershipComponent } from '../membership/ports.ts';
import type { InFlightCalls } from '../messaging/in-flight-calls.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { NodeQueries } from '../queries/node-queries.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { LeftBehind } from '../sessions/node-replacement.ts';
import type { NodeSessions } from '../sessions/node-sessions.ts';
import type { NodeTransactions } from '../transactions/node-transactions.ts';
import type { ClusterEvent } from '../types.ts';
import { answerDepartures, Departures, untilSpared } from './departures.ts';
import { endLease, handOverLeadership } from './leaving.ts';

/** How many lost sessions an error names. */
const namedMax = 20;
const barrierMs = 1000;
/** How often a leaving node polls for the end of its transactions. */
const transactionsPollMs = 20;

export interface DepartureOptions {
  readonly context: NodeContext;
  readonly membership: MembershipComponent;
  readonly messenger: MessengerComponent;
  readonly coordination: Coordination | null;
  readonly replicas: Replicas;
  readonly queries: Pick<NodeQueries, 'redirect'>;
  readonly sessions: Pick<NodeSessions, 'drain'> | null;
  readonly transactions: Pick<NodeTransactions, 'metrics'> | null;
  readonly inFlight: InFlightCalls;
  readonly events: EventHub<ClusterEvent>;
  readonly lifecycle: {
    readonly isOpen: boolean;
    refuseCalls(): void;
    leaveCutShort(error: ClusterError): void;
  };
}

export class Departure {
  readonly #options: DepartureOptions;
  readonly #departures: Departures;
  #obstacle: string | null = null;

  constructor(options: DepartureOptions) {
    this.#options = options;
    const {
      context: { nodeId, clock },
      events,
      membership,
      messenger,
    } = options;
    this.#departures = new Departures({ nodeId, clock, members: () => membership.members() });
    events.listen((event) => {
      if (event.type === 'RoleChanged' && event.role === 'leader') this.#departures.leads(event.term);
    });
    answerDepartures(messenger, (id) => this.#ask(id));
  }

  /** What this node waits for before it leaves. Null: it does not want to leave. */
  get obstacle(): string | null {
    return this.#obstacle;
  }

  async leave(): Promise<void> {
    const {
      context,
      coordination,
      inFlight,
      lifecycle,
      membership,
      messenger,
      queries,
      replicas,
      sessions,
      transactions,
    } = this.#options;
    const { clock, config } = context;
    const deadline = new Deadline(clock, config.leaveTimeoutMs - farewellMs(config), undefined);
    // Sessions migrate while this node still serves requests.
    const left = await sessions?.drain(deadline.leftMs);
    if (left) {
      const error = this.#cutShort(left);
      if (left.lost.length > 0) lifecycle.leaveCutShort(error);
    }
    const logs = [replicas.logOf(0), ...replicas.shards.logs];
    await Promise.all(logs.map((log) => handOverLeadership(log, messenger, context)));
    // Message handlers in flight may make further calls, so new calls are refused only after they have ended.
    await inFlight.ended(deadline);
    lifecycle.refuseCalls();
    queries.redirect();
    await inFlight.ended(deadline);
    const openTransactions = (): number => transactions?.metrics()['transactions_open'] ?? 0;
    while (openTransactions() > 0 && deadline.leftMs > 0) await deadline.sleep(transactionsPollMs);
    await endLease(coordination, context);
    await membership.leave();
  }

  /** Waits until the other voters can do without this node, for `spareMs` at most. */
  async untilSpared(spareMs: number, signal?: AbortSignal): Promise<void> {
    const { clock, nodeId } = this.#options.context;
    this.#obstacle = 'it asks the other voters';
    const going = {
      nodeId,
      clock,
      messenger: this.#options.messenger,
      status: () =>
        this.#options.lifecycle.isOpen ? (this.#options.replicas.logOf(0)?.status() ?? null) : null,
      ask: () => this.#ask(nodeId),
      onObstacle: (obstacle: string) => {
        this.#obstacle = obstacle;
      },
    };
    await untilSpared(going, spareMs, signal);
  }

  /** Publishes that the time was up before everything had gone to others. @returns the error that names what is lost. */
  #cutShort({ slots, lost }: LeftBehind): ClusterError {
    const named = lost.slice(0, namedMax).join(', ') + (lost.length > namedMax ? ', …' : '');
    const outcome = lost.length === 0 ? 'no session is lost' : `${lost.length} sessions are lost: ${named}`;
    const error = managerError(
      'MANAGER_LEAVE_CUT_SHORT',
      `This node had to go before ${slots} slots of sessions had gone to others; ${outcome}.`,
      { stateChanged: lost.length > 0 },
    );
    const at = this.#options.context.wallClock.nowMs();
    this.#options.events.publish({ type: 'LeaveCutShort', error, at });
    return error;
  }

  #ask(nodeId: string): string | null {
    const log = this.#options.replicas.logOf(0);
    const status = log?.status();
    if (log === null || status?.role !== 'leader') return 'this node does not lead';
    // A log without work rests, and then the leader hears little. The next question finds out who is there.
    void log.barrier({ timeoutMs: barrierMs }).catch(() => undefined);
    return this.#departures.ask(nodeId, status);
  }
}
