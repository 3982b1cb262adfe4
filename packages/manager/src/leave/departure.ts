/** How a node goes so that the others miss nothing: it asks first, and says what it had to leave behind. */
import type { ClusterError } from '@cluster/core';
import { managerError } from '../errors.ts';
import { answerDepartures, Departures, untilSpared } from './departures.ts';
import type { Environment } from '../environment.ts';
import type { LeftBehind } from '../sessions/node-replacement.ts';
import type { Runtime } from '../runtime.ts';

/** How many lost sessions an error names. */
const namedMax = 20;
const barrierMs = 1000;

export class Departure {
  readonly #environment: Environment;
  readonly #runtime: Runtime;
  readonly #isOpen: () => boolean;
  readonly #departures: Departures;
  #obstacle: string | null = null;

  constructor(environment: Environment, runtime: Runtime, isOpen: () => boolean) {
    this.#environment = environment;
    this.#runtime = runtime;
    this.#isOpen = isOpen;
    const { nodeId, clock } = environment;
    const members = () => runtime.components.membership.members();
    this.#departures = new Departures({ nodeId, clock, members });
    runtime.events.listen((event) => {
      if (event.type === 'RoleChanged' && event.role === 'leader') this.#departures.leads(event.term);
    });
  }

  /** What this node waits for before it leaves. Null: it does not want to leave. */
  get obstacle(): string | null {
    return this.#obstacle;
  }

  /** Lets the others ask this node when it leads. To be called after each start. */
  answer(): void {
    answerDepartures(this.#runtime.components.messenger, (id) => this.#ask(id));
  }

  /** Waits until the other voters can do without this node, for `spareMs` at most. */
  async untilSpared(spareMs: number, signal?: AbortSignal): Promise<void> {
    const { clock, nodeId } = this.#environment;
    this.#obstacle = 'it asks the other voters';
    const going = {
      nodeId,
      clock,
      messenger: this.#runtime.components.messenger,
      status: () => (this.#isOpen() ? (this.#runtime.logOf(0)?.status() ?? null) : null),
      ask: () => this.#ask(nodeId),
      onObstacle: (obstacle: string) => {
        this.#obstacle = obstacle;
      },
    };
    await untilSpared(going, spareMs, signal);
  }

  /** Publishes that the time was up before everything had gone to others. @returns the error that names what is lost. */
  cutShort({ slots, lost }: LeftBehind): ClusterError {
    const named = lost.slice(0, namedMax).join(', ') + (lost.length > namedMax ? ', …' : '');
    const outcome = lost.length === 0 ? 'no session is lost' : `${lost.length} sessions are lost: ${named}`;
    const error = managerError(
      'MANAGER_LEAVE_CUT_SHORT',
      `This node had to go before ${slots} slots of sessions had gone to others; ${outcome}.`,
      { stateChanged: lost.length > 0 },
    );
    const at = this.#environment.wallClock.nowMs();
    this.#runtime.events.publish({ type: 'LeaveCutShort', error, at });
    return error;
  }

  #ask(nodeId: string): string | null {
    const log = this.#runtime.logOf(0);
    const status = log?.status();
    if (log === null || status?.role !== 'leader') return 'this node does not lead';
    // A log without work rests, and then the leader hears little. The next question finds out who is there.
    void log.barrier({ timeoutMs: barrierMs }).catch(() => undefined);
    return this.#departures.ask(nodeId, status);
  }
}
