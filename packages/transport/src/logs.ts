/** The transport's rate-limited log output: a flood of events must not flood the log. */
import { type Clock, type Logger, silentLogger } from '@cluster/core';
import { reasonLabel } from './errors.ts';
import type { TransportMetrics } from './metrics.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';

const warnEveryMs = 1000;
/** How many unreachable peers are remembered. With more, the one that has failed for the longest time is forgotten. */
const unreachableMax = 1024;

export class EventLog {
  readonly logger: Logger;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #metrics: TransportMetrics;
  /** When each message was last written, by reason. */
  readonly #warnedMs = new Map<string, number>();
  readonly #unreachable = new Map<string, { code: string; failures: number }>();

  constructor(clock: Pick<Clock, 'nowMs'>, metrics: TransportMetrics, logger: Logger = silentLogger) {
    this.#clock = clock;
    this.#metrics = metrics;
    this.logger = logger;
  }

  /** One line a second for each message and reason. */
  warn(message: string, { code, reason }: Refusal, about: Readonly<Record<string, unknown>> = {}): void {
    const kind = `${message} ${reasonLabel(code)}`;
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#warnedMs.get(kind) ?? -Infinity) < warnEveryMs) return;
    this.#warnedMs.set(kind, nowMs);
    this.logger.log('warn', message, { code, reason, ...about });
  }

  /** An inbound connection was refused, or failed before it was admitted. */
  connectionRejected(refusal: Refusal, peer: string | null): void {
    this.#metrics.connectionErrors.add();
    this.#metrics.connectionRejected(reasonLabel(refusal.code));
    // Not an error: when two nodes dial each other simultaneously, one closes its connection, and so does a port check.
    if (refusal.code === 'TRANSPORT_HANDSHAKE_CLOSED') return;
    this.warn('rejected incoming connection', refusal, peer === null ? {} : { peer });
  }

  /** Logs when a peer becomes unreachable, and when the reason changes. Dials in between are only counted. */
  dialFailed(peer: string | null, { code, reason }: Refusal): void {
    this.#metrics.connectionErrors.add();
    this.#metrics.dialFailed(reasonLabel(code));
    const name = peer ?? '';
    const known = this.#unreachable.get(name);
    if (known !== undefined) {
      known.failures++;
      if (known.code === code) return;
      known.code = code;
    } else {
      const [oldest] = this.#unreachable.keys();
      if (this.#unreachable.size >= unreachableMax && oldest !== undefined) this.#unreachable.delete(oldest);
      this.#unreachable.set(name, { code, failures: 1 });
    }
    this.logger.log('warn', 'cannot connect to peer', { code, reason, ...(peer === null ? {} : { peer }) });
  }

  /** There is a connection to the peer, dialled by either side. */
  peerReached(peer: string): void {
    const known = this.#unreachable.get(peer);
    if (known === undefined) return;
    this.#unreachable.delete(peer);
    this.logger.log('info', 'peer is reachable again', { peer, failures: known.failures });
  }
}
