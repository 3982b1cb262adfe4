/**
 * The recent sizes of one shard. They include temporary files, such as SQLite's WAL, which a `VACUUM` makes as large as the database. So growth
 * counts only once it has lasted, unless it is more than such files explain.
 */
const windowMs = 300_000;
const temporaryBytesMax = (bytes: number): number => bytes + 256 * 1024 * 1024;

export class SizeHistory {
  /** Ascending in time and in size, so the first one is the smallest. */
  #samples: readonly { readonly atMs: number; readonly bytes: number }[] = [];

  /** It outlasts the shard's leader. */
  get lastBytes(): number | null {
    return this.#samples.at(-1)?.bytes ?? null;
  }

  /** The smallest size of the five minutes before the last report. */
  get steadyBytes(): number | null {
    return this.#samples[0]?.bytes ?? null;
  }

  /** @param bytes 0 if the leader could not measure it. */
  record(bytes: number, nowMs: number): void {
    if (bytes === 0) return;
    const smaller = this.#samples.filter(
      (one) =>
        nowMs - one.atMs < windowMs && one.bytes < bytes && bytes - one.bytes <= temporaryBytesMax(one.bytes),
    );
    this.#samples = [...smaller, { atMs: nowMs, bytes }];
  }
}
