/** The servers of a simulated pool: each has workers, and a queue in front of them. */
import type { EventQueue } from './event-queue.ts';

export const workers = 4;
export const meanServiceMs = 10;
/** Round trips within a datacentre and between two. */
export const nearMs = 0.5;
export const farMs = 30;
// Weight of the newest query in a server's moving average of its service times.
const serviceAlpha = 0.1;

export class Server {
  readonly datacenter: number;
  /** Applies to work that starts from now on. */
  speed = 1;
  /** Responds immediately with an error. */
  isFailing = false;
  /** Fraction of its responses that are delayed, and by how much. Its own load report does not show the delay. */
  stalledShare = 0;
  stallMs = 0;
  inUse = true;
  busy = 0;
  serviceMs = meanServiceMs;
  readonly #waiting: number[] = [];
  #first = 0;

  constructor(datacenter: number) {
    this.datacenter = datacenter;
  }

  get waiting(): number {
    return this.#waiting.length - this.#first;
  }

  enqueue(query: number): void {
    this.#waiting.push(query);
  }

  dequeue(): number {
    const query = this.#waiting[this.#first++] as number;
    if (this.#first === 1024) {
      this.#waiting.splice(0, this.#first);
      this.#first = 0;
    }
    return query;
  }

  served(serviceMs: number): void {
    this.serviceMs += serviceAlpha * (serviceMs - this.serviceMs);
  }
}

export class Pool {
  readonly servers: readonly Server[];
  readonly events: EventQueue;
  /** Mean service time of a query. */
  readonly #meanMs: number;

  constructor(size: number, datacenters: number, events: EventQueue, meanMs: number) {
    this.#meanMs = meanMs;
    this.servers = Array.from({ length: size }, (_, i) => new Server(Math.floor((i * datacenters) / size)));
    this.events = events;
  }

  /** Queries per millisecond that the active servers can serve. */
  get capacity(): number {
    let speed = 0;
    for (const server of this.servers) if (server.inUse && !server.isFailing) speed += server.speed;
    return (speed * workers) / this.#meanMs;
  }

  /** @param datacenter of the router */
  roundTripMs(datacenter: number, server: number): number {
    return this.servers[server]?.datacenter === datacenter ? nearMs : farMs;
  }
}
