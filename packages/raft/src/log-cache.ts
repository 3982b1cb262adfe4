/** One limit for the applied commands that several replicas keep in memory. */
import { calls } from './arguments.ts';

/** A replica's share of a {@link LogCache}. */
export interface LogCacheShare {
  /** Reports how many bytes the replica could evict now. */
  update(bytes: number): void;
  release(): void;
}

interface Member {
  bytes: number;
  isEvicting: boolean;
  readonly evict: () => void;
}

/**
 * Limits the memory of the Raft logs of the replicas that share it. Above the limit, the replica with the most applied commands evicts
 * all of them, and reads them back with `LogStorage.read` when it needs them.
 */
export class LogCache {
  readonly #bytesMax: number;
  readonly #members = new Set<Member>();
  #bytes = 0;

  /** @throws ClusterError `RAFT_ARGUMENT_INVALID` */
  constructor(bytesMax: number) {
    calls.check('LogCache', { cacheBytes: bytesMax });
    this.#bytesMax = bytesMax;
  }

  /** The size of the applied commands in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a replica. */
  join(evict: () => void): LogCacheShare {
    const member = { bytes: 0, isEvicting: false, evict };
    this.#members.add(member);
    return {
      update: (bytes) => {
        if (member.isEvicting || !this.#members.has(member)) return;
        this.#resize(member, bytes);
        while (this.#bytes > this.#bytesMax) this.#evictLargest();
      },
      release: () => {
        this.#resize(member, 0);
        this.#members.delete(member);
      },
    };
  }

  #evictLargest(): void {
    const largest = [...this.#members].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    this.#resize(largest, 0);
    // A replica that is in the middle of a step evicts after it, and reports its old size until then.
    largest.isEvicting = true;
    largest.evict();
    largest.isEvicting = false;
  }

  #resize(member: Member, bytes: number): void {
    this.#bytes += bytes - member.bytes;
    member.bytes = bytes;
  }
}
