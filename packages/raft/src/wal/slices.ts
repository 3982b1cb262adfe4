/** Splits long work on the log into slices, because a blocked event loop misses heartbeats and causes an election. */
import type { DiskFile } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';

/**
 * The bytes that are encoded, decoded or checksummed in one event loop turn. A single record may be larger. Small segments get small
 * slices, so that simulations interrupt copies too.
 */
export const sliceBytesFor = (segmentBytes: number): number => Math.min(1024 * 1024, segmentBytes / 4);

/** A record takes about as much CPU time as this many bytes, besides its own. */
export const recordCostBytes = 256;

/** A computation that yields the cost of each of its steps, in bytes. */
export type Work<T> = Generator<number, T, void>;

/** Runs a computation in one step. */
export function runWhole<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

export class Slices {
  readonly #file: DiskFile;
  readonly #sliceBytes: number;
  #spentBytes = 0;

  /** @param file any open file. The log has no scheduler, so it ends a turn by waiting for a cheap disk operation. */
  constructor(file: DiskFile, sliceBytes: number) {
    this.#sliceBytes = sliceBytes;
    this.#file = file;
  }

  /** Successive calls share a slice. */
  *run<T>(work: Work<T>): Task<T> {
    for (;;) {
      const step = work.next();
      if (step.done) return step.value;
      this.#spentBytes += step.value;
      if (this.#spentBytes < this.#sliceBytes) continue;
      this.#spentBytes = 0;
      yield* wait<number>((done) => this.#file.size(done));
    }
  }
}
