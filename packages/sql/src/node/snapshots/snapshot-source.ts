/**
 * Streams a snapshot straight from the database file, while writes and checkpoints continue.
 *
 * Every page is verified against its checksum at the time of the snapshot. A page that differs has been overwritten since, and the writer
 * thread has then kept a copy; see `pin` of `page-checksums.ts`. The stream is a SQLite file.
 */
import type { Done } from '@cluster/core';
import { FreeSpace } from './free-space.ts';
import type { PinnedPages } from '../integrity/worker/page-checksums.ts';
import { checksumOf, chunkBytes, noChecksum, pagesIn, setJournalMode } from '../files/pages.ts';
import { settle } from '../threads/settle.ts';
import { failed } from '../threads/thread.ts';
import type { OpenFile } from '../ports.ts';

export interface SnapshotSourceOptions extends PinnedPages {
  readonly main: OpenFile;
  /** The pages that were overwritten. */
  readonly copies: OpenFile;
  /** @throws ClusterError if the replica is corrupt or closed */
  readonly check: () => void;
  /** Finds out whether the replica is corrupt. */
  readonly verify: () => Promise<void>;
  readonly close: () => void;
}

export class SnapshotSource {
  readonly #options: SnapshotSourceOptions;
  #freeSpace: FreeSpace | null = null;
  #nextPage = 1;

  constructor(options: SnapshotSourceOptions) {
    this.#options = options;
  }

  get sizeBytes(): number {
    return this.#options.checksums.length * this.#options.pageBytes;
  }

  next(done: Done<Uint8Array | null>): void {
    void settle(this.#next(), done);
  }

  read(offset: number, length: number, done: Done<Uint8Array>): void {
    const { pageBytes } = this.#options;
    const skipped = offset % pageBytes;
    const pages = this.#pages(1 + (offset - skipped) / pageBytes, Math.ceil((skipped + length) / pageBytes));
    void settle(
      pages.then((chunk) => chunk.subarray(skipped, skipped + length)),
      done,
    );
  }

  close(): void {
    this.#options.close();
  }

  async #next(): Promise<Uint8Array | null> {
    const { checksums, pageBytes, check } = this.#options;
    check();
    const count = Math.min(chunkBytes / pageBytes, checksums.length + 1 - this.#nextPage);
    if (count === 0) return null;
    this.#nextPage += count;
    return this.#pages(this.#nextPage - count, count);
  }

  async #pages(first: number, count: number): Promise<Buffer> {
    const { checksums, pageBytes, check } = this.#options;
    check();
    this.#freeSpace ??= await FreeSpace.of(checksums.length, (page) => this.#read(page, 1));
    const chunk = await this.#read(first, count);
    // SQLite then opens the snapshot read-only without creating files beside it.
    if (first === 1) setJournalMode(chunk, 'rollback');
    for (const [at, page] of [...pagesIn(chunk, pageBytes)].entries())
      this.#freeSpace.erase(first + at, page);
    return chunk;
  }

  async #read(first: number, count: number): Promise<Buffer> {
    const { main, copies, checksums, pageBytes, check, verify } = this.#options;
    const read = async (file: OpenFile): Promise<Buffer> =>
      (await file.read(Buffer.alloc(count * pageBytes), 0, count * pageBytes, (first - 1) * pageBytes))
        .buffer;
    const chunk = await read(main).catch(async (error: unknown) => {
      await verify();
      check();
      throw error;
    });
    const overwritten: number[] = [];
    for (const [at, page] of [...pagesIn(chunk, pageBytes)].entries()) {
      const expected = checksums[first - 1 + at];
      if (expected !== noChecksum && checksumOf(page) !== expected) overwritten.push(at);
    }
    if (overwritten.length === 0) return chunk;
    // A page is copied before it is overwritten, so this read finds all that the first one has missed.
    const copied = await read(copies);
    for (const at of overwritten) {
      const page = copied.subarray(at * pageBytes, (at + 1) * pageBytes);
      if (checksumOf(page) !== checksums[first - 1 + at]) {
        await verify();
        check();
        throw failed(`page ${first + at} of a snapshot was overwritten, and could not be copied before`);
      }
      page.copy(chunk, at * pageBytes);
    }
    return chunk;
  }
}
