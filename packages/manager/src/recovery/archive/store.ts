/** The port to the object store of an archive. */
import { throwIfAborted } from '@cluster/core/support';

/** Options of a call to an `ArchiveStore`. */
export interface ArchiveCallOptions {
  readonly signal?: AbortSignal | undefined;
}

/**
 * Where continuous backups are stored. A name consists of letters, digits, `-`, `_` and `.`, with `/` between its segments.
 * An object has at most 16 MiB, and is never overwritten with other bytes.
 */
export interface ArchiveStore {
  /** Resolves once the object is durable. It must appear whole or not at all. */
  put(name: string, bytes: Uint8Array, options: ArchiveCallOptions): Promise<void>;
  /** Resolves to null if there is no such object. */
  get(name: string, options: ArchiveCallOptions): Promise<Uint8Array | null>;
  /** The full names of all objects under a prefix, at any depth and in any order. The prefix is empty, or ends with `/`. */
  list(prefix: string, options: ArchiveCallOptions): AsyncIterable<string>;
  /** Also resolves if there is no such object. */
  delete(name: string, options: ArchiveCallOptions): Promise<void>;
}

/** A store for tests and simulations. */
export class MemoryArchiveStore implements ArchiveStore {
  readonly objects: Map<string, Uint8Array> = new Map();

  async put(name: string, bytes: Uint8Array, { signal }: ArchiveCallOptions = {}): Promise<void> {
    throwIfAborted(signal);
    this.objects.set(name, new Uint8Array(bytes));
  }

  async get(name: string, { signal }: ArchiveCallOptions = {}): Promise<Uint8Array | null> {
    throwIfAborted(signal);
    return this.objects.get(name)?.slice() ?? null;
  }

  async *list(prefix: string, { signal }: ArchiveCallOptions = {}): AsyncGenerator<string> {
    throwIfAborted(signal);
    yield* [...this.objects.keys()].filter((name) => name.startsWith(prefix));
  }

  async delete(name: string, { signal }: ArchiveCallOptions = {}): Promise<void> {
    throwIfAborted(signal);
    this.objects.delete(name);
  }
}
