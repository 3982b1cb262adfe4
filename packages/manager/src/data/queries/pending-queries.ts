/** Admission control: limits the queries in flight of one database. At the limit, it sheds the lowest priority first. */
import type { ClusterError } from '@cluster/core';
import { PriorityQueue, type QueueLink, Shares, type Ticket } from '@cluster/core/support';
import { managerError } from '../../base/errors.ts';
import type { ManagerMetrics } from '../../base/metrics.ts';
import { isClient } from './writes/write-pipeline.ts';

export interface PendingQuery {
  readonly ticket: Ticket;
  /** Whether it belongs to an open transaction. That is costly to tell, so it is asked only of a query about to be displaced. */
  readonly isInTransaction: () => boolean;
  /** Null once it no longer counts. */
  link: QueueLink<PendingQuery> | null;
}

export class PendingQueries {
  readonly #max: number;
  readonly #metrics: Pick<ManagerMetrics, 'queryShed'>;
  readonly #shares: Shares;
  readonly #queries = new PriorityQueue<PendingQuery>();

  constructor(max: number, metrics: Pick<ManagerMetrics, 'queryShed'>) {
    this.#max = max;
    this.#metrics = metrics;
    this.#shares = new Shares(max);
  }

  get size(): number {
    return this.#shares.total;
  }

  /** Counts a query as in flight, until `leave`. @throws ClusterError `MANAGER_OVERLOADED` */
  enter(ticket: Ticket, isInTransaction: () => boolean): PendingQuery {
    const { caller, priority } = ticket;
    const fits = isClient(caller) ? this.#shares.fits(caller) : this.size < this.#max;
    if (!fits && !this.#displaceFor(ticket)) throw this.shed(ticket);
    const query: PendingQuery = { ticket, isInTransaction, link: null };
    query.link = this.#queries.push(query, priority);
    this.#shares.add(caller);
    return query;
  }

  leave(query: PendingQuery): void {
    if (query.link === null) return;
    this.#queries.remove(query.link);
    query.link = null;
    this.#shares.remove(query.ticket.caller);
  }

  /** Counts a query that was rejected or displaced, and returns its error. */
  shed({ caller, isDisplaced, priority }: Ticket): ClusterError {
    this.#metrics.queryShed(priority);
    const limit = isClient(caller)
      ? `${caller} has reached its fair share of ${isDisplaced ? 'the' : this.#shares.of(caller)} queries in flight on this node.`
      : `This node has reached its limit of ${this.#max} queries in flight.`;
    return managerError(
      'MANAGER_OVERLOADED',
      isDisplaced ? `${limit} A query of a higher priority has displaced this one.` : limit,
    );
  }

  #displaceFor({ aborted, caller, priority }: Ticket): boolean {
    if (aborted) return false;
    const victim = this.#queries.findLastBelow(priority, ({ isInTransaction, ticket }) => {
      if (ticket.caller !== caller || !ticket.isDisplaceable) return false;
      if (isInTransaction()) ticket.pin();
      return ticket.isDisplaceable;
    });
    if (victim === undefined) return false;
    this.leave(victim);
    victim.ticket.displace();
    return true;
  }
}
