/**
 * Limits the connections that the threads of a pool keep open between two uses. Without it, each thread would have one to every shard.
 *
 * A connection has descriptors of the database file and of its WAL. SQLite closes the first only with the last connection of the process,
 * because that would drop the locks of all others, and reuses it meanwhile. So a file costs as many descriptors as it has ever had
 * connections at one time, and the limit must be per file: one per thread would not bound that.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import type { SharedFile } from './shared-thread.ts';

/** A connection closes after one to two such times without a use. */
const idleMs = 15_000;

interface Idle {
  readonly sinceMs: number;
  readonly close: () => void;
}

export class IdleConnections {
  readonly #clock: Clock;
  readonly #perFile: number;
  /** For each file, its open connections, the least recently used first. Null: it is in use. */
  readonly #byFile = new Map<SharedFile, Map<object, Idle | null>>();
  #timer: TimerHandle | null = null;

  /** @param perFile a file has more connections only if it uses them concurrently. */
  constructor(clock: Clock, perFile: number) {
    this.#clock = clock;
    this.#perFile = perFile;
  }

  /** To be called before a connection is used. If that opens it, idle ones of the file make room. */
  use(file: SharedFile, connection: object): void {
    const connections = this.#byFile.get(file) ?? new Map<object, Idle | null>();
    const isOpen = connections.delete(connection);
    this.#byFile.set(file, connections.set(connection, null));
    if (!isOpen) closeIdle(connections, () => connections.size > this.#perFile);
  }

  /** @param close is called if it stays unused, or has to make room. The next use opens it again. */
  release(file: SharedFile, connection: object, close: () => void): void {
    const connections = this.#byFile.get(file);
    if (connections?.has(connection) !== true) return;
    connections.set(connection, { sinceMs: this.#clock.nowMs(), close });
    this.#timer ??= this.#clock.setTimer(idleMs, this.#expire);
  }

  /** To be called when the file closes. */
  forget(file: SharedFile): void {
    this.#byFile.delete(file);
    if (this.#byFile.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #expire = (): void => {
    const nowMs = this.#clock.nowMs();
    for (const [file, connections] of this.#byFile) {
      closeIdle(connections, ({ sinceMs }) => nowMs - sinceMs >= idleMs);
      if (connections.size === 0) this.#byFile.delete(file);
    }
    this.#timer = this.#byFile.size === 0 ? null : this.#clock.setTimer(idleMs, this.#expire);
  };
}

function closeIdle(connections: Map<object, Idle | null>, isDue: (idle: Idle) => boolean): void {
  for (const [connection, idle] of connections) {
    if (idle === null || !isDue(idle)) continue;
    connections.delete(connection);
    idle.close();
  }
}
