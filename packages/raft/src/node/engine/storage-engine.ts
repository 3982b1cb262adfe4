/** The interface that the author of a storage engine implements. */

/** One record of a snapshot, such as `[key, value]`. It arrives with the same fields, and with bytes as a plain `Uint8Array`. */
export type SnapshotRecord = readonly (string | Uint8Array)[];

/** A change to the replication metadata: a short ASCII key, and opaque bytes to store under it. Null deletes the key. */
export type MetadataChange = readonly [key: string, value: Uint8Array | null];

/** Committed commands, to be applied in one transaction. */
export interface EngineBatch<Command = Uint8Array, Result = Uint8Array | undefined> {
  /** The commands in log order, without retries. There may be none. An index needs 64 bits. */
  readonly entries: readonly { readonly index: number; readonly command: Command }[];
  /**
   * Takes one result per entry, and returns the metadata to write in the same transaction. No key occurs twice. If the engine retries its
   * transaction, it may call this again.
   */
  complete(results: readonly Result[]): readonly MetadataChange[];
}

/** An open storage engine. Each method may be async. Reads, `flush()` and the iteration of a snapshot run concurrently with `apply()`. */
export interface StorageEngine<
  Record extends SnapshotRecord = SnapshotRecord,
  Command = Uint8Array,
  Result = Uint8Array | undefined,
> {
  /**
   * Executes the commands deterministically, and commits their changes and the metadata of `batch.complete()` atomically. It need not sync.
   * One batch is in flight at a time. Throwing stops the replica, so reject a command through its result.
   */
  apply(batch: EngineBatch<Command, Result>): unknown;
  /** The values of all stored metadata, in any order. */
  metadata(): EngineIterable<Uint8Array>;
  /**
   * All data, without the metadata, from a point-in-time view. No batch is applied until the first record has been read, and later batches
   * must not affect the remaining records. A new engine has none.
   *
   * @param signal aborts when the remaining records are not needed, for example at shutdown. It is passed unless the parameter
   * defaults to a literal of another type, as in `scan(prefix = '')`.
   */
  snapshot(signal?: AbortSignal): EngineIterable<Record>;
  /**
   * Deletes all data and metadata, and stores the records of a snapshot. They arrive in their original order, in batches of about 256 KiB.
   * It need not be atomic: nothing is served meanwhile, and an interrupted install is repeated.
   *
   * @param signal aborts at shutdown. It is passed under the same condition as that of `snapshot`.
   */
  install(batches: AsyncIterable<readonly Record[]>, signal?: AbortSignal): unknown;
  /** Makes every completed `apply()` and `install()` durable against a power failure. The Raft log is compacted only after that. */
  flush(): unknown;
  /** Releases the engine. It is called once for each successful `open()`. */
  close(): unknown;
}

/** An iterable or async iterable, or a promise of one. */
export type EngineIterable<T> = Iterable<T> | AsyncIterable<T> | PromiseLike<Iterable<T> | AsyncIterable<T>>;

/** Where a storage engine is, and how to open it. */
export interface EngineOptions<Engine> {
  /** The directory of this replica. The engine gets its subdirectory `engine`. A manager without `dataDir` keeps its Raft log there too. */
  readonly dir: string;
  /** Opens the engine in an existing directory, which is empty at first. It may be called again after `close()`. */
  readonly open: (path: string) => Engine | PromiseLike<Engine>;
}
