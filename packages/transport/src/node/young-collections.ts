/**
 * Keeps fresh memory for messages from causing one full garbage collection after the other.
 *
 * V8 frees buffers only when it collects young objects, which it does after 32 MiB of them. But after 8 MiB, or a tenth of the heap, it begins a full
 * collection. A process with 40 MB of objects then spends three quarters of its time on these. Once that is seen, this module asks for a collection of
 * young objects in time. It takes less than a millisecond.
 */
import { createRequire } from 'node:module';
import type * as v8 from 'node:v8';
import type * as vm from 'node:vm';

const mebi = 1024 * 1024;
/** Full collections are due to messages when so many follow each other, with this much moved between each two. */
const inRowMin = 3;
const betweenBytes = { min: 4 * mebi, max: 128 * mebi } as const;
/** With less, full collections are short, and the context that `findCollect` makes would cause more of them. */
const heapBytesMin = 10 * mebi;
const lookEveryBytes = mebi / 2;
/** V8 counts freed buffers one collection late, so twice as much must be less than 8 MiB. */
const freshBytesMax = 3 * mebi;
/** Buffers of this size cause full collections all the same. To collect them early would only make them old. */
const hopelessBytes = 4 * mebi;

/** What V8 offers. */
export interface Collector {
  /** Calls back once, after the next full collection. */
  afterFull(run: () => void): void;
  heapBytes(): number;
  /** The memory of all buffers, with those that are not freed yet. */
  bufferBytes(): number;
  collectYoung(): void;
}

export class YoungCollections {
  isAllowed = true;
  readonly #collector: Collector;
  #sinceLook = 0;
  /** Null: nobody waits for a full collection. */
  #sinceFull: number | null = null;
  #inRow = 0;
  /** The least that buffers have taken since the last collection. */
  #leastBytes = Infinity;
  #lastBytes = 0;

  constructor(collector: Collector) {
    this.#collector = collector;
  }

  /** To be called with the size of each read and write. */
  moved(bytes: number): void {
    this.#sinceLook += bytes;
    if (this.#sinceLook < lookEveryBytes || !this.isAllowed) return;
    if (this.#inRow < inRowMin) this.#watch(this.#sinceLook);
    else this.#collectIfDue();
    this.#sinceLook = 0;
  }

  #watch(bytes: number): void {
    if (this.#sinceFull === null) this.#collector.afterFull(() => this.#sawFull());
    this.#sinceFull = (this.#sinceFull ?? 0) + bytes;
  }

  #sawFull(): void {
    const bytes = this.#sinceFull ?? 0;
    const isDue = bytes >= betweenBytes.min && bytes <= betweenBytes.max;
    this.#inRow = isDue && this.#collector.heapBytes() >= heapBytesMin ? this.#inRow + 1 : 0;
    this.#sinceFull = null;
  }

  #collectIfDue(): void {
    const bytes = this.#collector.bufferBytes();
    const isHopeless = bytes - this.#lastBytes >= hopelessBytes;
    this.#lastBytes = bytes;
    this.#leastBytes = isHopeless ? bytes : Math.min(this.#leastBytes, bytes);
    if (bytes - this.#leastBytes < freshBytesMax) return;
    this.#leastBytes = bytes;
    this.#collector.collectYoung();
  }
}

// Few processes need these modules, which take memory.
const load = createRequire(process.execPath);
const collected = new FinalizationRegistry<() => void>((run) => run());
const doNothing = (): void => undefined;
let collect: NodeJS.GCFunction | (() => void) | undefined;

/** Node has the function only in contexts that are made while a flag is set. The flag is taken back at once. */
function findCollect(): NonNullable<typeof collect> {
  if (globalThis.gc !== undefined) return globalThis.gc;
  try {
    const { setFlagsFromString } = load('node:v8') as typeof v8;
    setFlagsFromString('--expose-gc');
    const found = (load('node:vm') as typeof vm).runInNewContext('globalThis.gc') as typeof collect;
    setFlagsFromString('--no-expose-gc');
    return found ?? doNothing;
  } catch {
    // Another runtime may not have these calls. Then messages are only slower.
    return doNothing;
  }
}

export const v8Collector: Collector = {
  afterFull: (run) => collected.register({}, run),
  heapBytes: () => process.memoryUsage().heapUsed,
  bufferBytes: () => (load('node:v8') as typeof v8).getHeapStatistics().external_memory,
  collectYoung: () => (collect ??= findCollect())({ type: 'minor' }),
};

/** All transports of a thread share its heap. */
export const youngCollections = new YoungCollections(v8Collector);
