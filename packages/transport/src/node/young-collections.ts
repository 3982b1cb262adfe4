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
const lookEveryBytes = mebi / 2;
/** Well below the 8 MiB, because the next buffer may be large. */
const freshBytesMax = 3 * mebi;

/** What V8 offers. */
export interface Collector {
  /** Calls back once, after the next full collection. */
  afterFull(run: () => void): void;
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
    this.#sinceFull = Math.min((this.#sinceFull ?? 0) + bytes, 2 * betweenBytes.max);
  }

  #sawFull(): void {
    const bytes = this.#sinceFull ?? 0;
    const isDue = bytes >= betweenBytes.min && bytes <= betweenBytes.max;
    this.#inRow = isDue ? this.#inRow + 1 : 0;
    this.#sinceFull = null;
  }

  #collectIfDue(): void {
    const bytes = this.#collector.bufferBytes();
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    if (bytes - this.#leastBytes < freshBytesMax) return;
    this.#collector.collectYoung();
    this.#leastBytes = this.#collector.bufferBytes();
  }
}

// Few processes need these modules, which take memory.
const load = createRequire(process.execPath);
const collected = new FinalizationRegistry<() => void>((run) => run());
let loaded: typeof v8 | undefined;
const loadV8 = (): typeof v8 => (loaded ??= load('node:v8') as typeof v8);
let collect: NodeJS.GCFunction | null | undefined;

/** Runs the work while a flag of V8 is changed. Null: the runtime lacks the calls. Then messages are only slower. */
function withFlag<T>([changed, usual]: readonly [string, string], work: () => T): T | null {
  try {
    const { setFlagsFromString } = loadV8();
    setFlagsFromString(changed);
    try {
      return work();
    } finally {
      setFlagsFromString(usual);
    }
  } catch {
    return null;
  }
}

/** Node has the function only in contexts that are made while this flag is set. */
const findCollect = (): NodeJS.GCFunction | null =>
  globalThis.gc ??
  withFlag(
    ['--expose-gc', '--no-expose-gc'],
    () => (load('node:vm') as typeof vm).runInNewContext('globalThis.gc') as typeof collect,
  ) ??
  null;

/** Otherwise another thread frees the buffers. Where that has to wait for a core, they count too long, and a full collection begins. */
const freesAtOnce = ['--no-concurrent-array-buffer-sweeping', '--concurrent-array-buffer-sweeping'] as const;
const hasOwnFlags = process.execArgv.some((flag) => /single.threaded|array.buffer.sweeping/.test(flag));

function collectYoung(): void {
  if (collect === undefined) collect = findCollect();
  const run = (): unknown => collect?.({ type: 'minor' });
  if (hasOwnFlags) run();
  else if (collect !== null) withFlag(freesAtOnce, run);
}

export const v8Collector: Collector = {
  afterFull: (run) => collected.register({}, run),
  bufferBytes: () => loadV8().getHeapStatistics().external_memory,
  collectYoung,
};

/** All transports of a thread share its heap. */
export const youngCollections = new YoungCollections(v8Collector);
