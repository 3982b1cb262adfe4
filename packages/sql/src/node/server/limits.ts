/** The connections and the memory of one SQL server, and their division among its clients. */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { HttpConnections, openFilesLimit } from '@cluster/core/node/support';
import { Shares } from '@cluster/core/support';
import { serverDefaults } from '../../defaults.ts';
import { HttpError } from './http-error.ts';
import { MemoryBudget } from './memory-budget.ts';
import { QuerySlots } from './query-slots.ts';

const mebibyte = 1024 * 1024;
export const requestBytesMax = 64 * mebibyte;
/** The memory of a request, in addition to its bytes. */
export const requestOverheadBytes = 2048;
/** A connection that transfers nothing for this time is stalled. */
export const stallMs = 10_000;
/** A stalled connection is closed after this time, and earlier if others wait for its memory. */
export const stalledMaxMs = 300_000;
/** File descriptors that are left for the Raft log, the database and the other nodes: a quarter, and at least so many. */
const reservedDescriptors = 256;
const connectionsMin = 16;

export class ServerLimits {
  /** Requests, from their first byte until they are executed. Parsing takes several times as much. */
  readonly requests = new MemoryBudget(32 * mebibyte);
  /** Results, until they are sent. */
  readonly responses = new MemoryBudget(64 * mebibyte);
  readonly querySlots = new QuerySlots();
  readonly connections: HttpConnections;
  readonly #given: number | undefined;
  readonly #authenticated = new Set<Socket>();
  /** Connections beyond their client's share, which serve one request. */
  readonly #borrowed = new Set<Socket>();
  /** Only its counts are used, since the maximum can change. */
  readonly #byClient = new Shares(Infinity);
  #descriptors = { limit: Infinity, readMs: -Infinity };

  constructor(server: Server, connectionsMax: number | undefined) {
    this.#given = connectionsMax;
    // In a burst, thousands of connections are open before their first request arrives.
    this.connections = new HttpConnections(server, () => this.#connectionsMax - this.#authenticated.size);
  }

  /**
   * Counts the connection for the first client that uses it. A named client gets its share, and one with all permissions whatever is free.
   * @param mayBorrow whether it can be closed after one request. Then it may exceed the share, but is closed for a newer one if the server
   * is full.
   * @returns whether it may stay open.
   * @throws HttpError `TOO_MANY_CONNECTIONS`
   */
  authenticate(socket: Socket, client: string | null, mayBorrow = false): boolean {
    if (this.#authenticated.has(socket) || socket.destroyed) return true;
    if (this.#borrowed.has(socket)) return false;
    const [name, max] = [client ?? '', this.#connectionsMax];
    // An eighth stays free for bursts, and so that further clients can be told why they are refused.
    const free = max - Math.ceil(max / 8) - this.#authenticated.size;
    const held = this.#byClient.of(name);
    if (free <= (client === null ? 0 : held)) {
      if (!mayBorrow || this.#authenticated.size + this.#borrowed.size >= max - Math.ceil(max / 16))
        throw new HttpError(
          503,
          'TOO_MANY_CONNECTIONS',
          `The client has reached its limit of ${held} connections.`,
        );
      this.#borrowed.add(socket.once('close', () => this.#borrowed.delete(socket)));
      return false;
    }
    this.connections.trust(socket);
    this.#authenticated.add(socket);
    this.#byClient.add(name);
    socket.once('close', () => {
      this.#authenticated.delete(socket);
      this.#byClient.remove(name);
    });
    return true;
  }

  /** An operator can change the limit of a running process. */
  get #connectionsMax(): number {
    if (this.#given !== undefined) return this.#given;
    const nowMs = performance.now();
    if (nowMs > this.#descriptors.readMs + 100)
      this.#descriptors = { limit: openFilesLimit() ?? this.#descriptors.limit, readMs: nowMs };
    const { limit } = this.#descriptors;
    const usable = Math.min(limit - reservedDescriptors, Math.floor(limit * 0.75));
    return Math.max(connectionsMin, Math.min(serverDefaults.connectionsMax, usable));
  }
}
