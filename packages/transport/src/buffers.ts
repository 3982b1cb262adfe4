/**
 * Pools of reused memory. Fresh memory costs more than the copy into it: a page fault for every 4 KiB, and a garbage
 * collection for every few megabytes of buffers.
 *
 * - `SendBuffers` stores the payloads of a peer's frames, from the call that sends them until they are acknowledged.
 * - `PayloadPool` provides memory for large payloads that come in.
 * - `ReadBuffer` copies payloads that are needed longer than the read that brought them.
 */
import type { TransportPorts } from './ports.ts';
import { floatZero } from './float-zero.ts';
import { chunkBytes, headerBytes, wholeBytesMax } from './wire/frame.ts';

/** Allocates a buffer, which need not be zeroed: every byte is written before it is read. */
export type Allocate = (bytes: number) => Uint8Array;
export const zeroed: Allocate = (bytes) => new Uint8Array(bytes);

/** The size of a block while little is written, and while much is written (room for four frames of 64 KiB). */
export const smallBlockBytes = 16_384;
export const largeBlockBytes = 270_336;
/** Larger payloads have a block of their own, whose size is a multiple of this. */
const blockStepBytes = 65_536;
/** Unused blocks that a pool keeps: about as much as may wait for a peer by default. */
const unusedBlocksMax = 64;
const unusedBytesMax = 12 * 1024 * 1024;

/** A connection that writes from parts of blocks. */
export interface WriteTarget {
  readonly id: number;
  /** How many of the bytes passed to the connection it has flushed; null if unknown. */
  readonly leftBytes: number | null;
}

/** Memory for many frames, which is filled from its beginning. It is reused when no frame and no connection needs it any more. */
export class Block {
  readonly bytes: Uint8Array;
  /** How many bytes from its beginning are in use. */
  used = 0;
  /** How many frames in the block may still need their bytes. */
  liveFrames = 0;
  /** The bytes of all frames in the block, finished ones included. */
  heldBytes = 0;
  /** The connection that reads from the block, and the total bytes passed to it after the last part. */
  #target: number | null = null;
  #givenBytes = floatZero;
  /** An earlier connection may still read parts of the block, for an unknown time. So it is never cleared. */
  #hasFormerReader = false;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get room(): number {
    return this.bytes.length - this.used;
  }

  /** The connection reads a part of the block until it has flushed `givenBytes`. */
  lend(target: number, givenBytes: number): void {
    if (this.isLentToAnother(target)) this.#hasFormerReader = true;
    this.#target = target;
    this.#givenBytes = givenBytes;
  }

  /** Whether another connection may still read parts of the block. */
  isLentToAnother(target: number): boolean {
    return this.#target !== target && this.#target !== null;
  }

  /** Whether no connection reads from the block any more. */
  isReturned(target: WriteTarget | null): boolean {
    if (this.#hasFormerReader) return false;
    if (this.#target === null) return true;
    return target?.id === this.#target && target.leftBytes !== null && this.#givenBytes <= target.leftBytes;
  }

  clear(): void {
    this.used = 0;
    this.#target = null;
  }
}

/** Blocks that are not in use, the oldest first. */
export class BlockPool {
  readonly #allocate: Allocate;
  #blocks: Block[] = [];
  #bytes = 0;
  /** The smallest size of the pool since the last `releaseUnused`: this much memory was never needed. */
  #unusedBytes = 0;

  constructor(allocate: Allocate) {
    this.#allocate = allocate;
  }

  /** Returns an empty block with room for `bytesMin`. @param isBusy whether the write load is high. */
  take(bytesMin: number, isBusy: boolean, target: WriteTarget | null): Block {
    const size = blockSize(bytesMin, isBusy);
    // The most recently returned block is the most likely to be in the CPU cache.
    const at = this.#blocks.findLastIndex(
      (block) => block.bytes.length >= size && block.bytes.length < 2 * size && block.isReturned(target),
    );
    const [block] = at === -1 ? [] : this.#blocks.splice(at, 1);
    if (block === undefined) return new Block(this.#allocate(size));
    this.#count(-block.bytes.length);
    block.clear();
    return block;
  }

  /** Takes back a block that no frame needs any more. A connection may still read from it. */
  give(block: Block): void {
    this.#blocks.push(block);
    this.#count(block.bytes.length);
    while (this.#blocks.length > unusedBlocksMax || this.#bytes > unusedBytesMax) this.#drop();
  }

  /**
   * Called regularly: frees blocks that were not needed since the last call.
   * @param isIdle nothing was written since then: frees all.
   */
  releaseUnused(isIdle: boolean): void {
    for (let left = isIdle ? Infinity : this.#unusedBytes; left > 0 && this.#blocks.length > 0;)
      left -= this.#drop();
    this.#unusedBytes = this.#bytes;
  }

  #drop(): number {
    const bytes = this.#blocks.shift()?.bytes.length ?? 0;
    this.#count(-bytes);
    return bytes;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#unusedBytes = Math.min(this.#unusedBytes, this.#bytes);
  }
}

function blockSize(bytesMin: number, isBusy: boolean): number {
  if (bytesMin <= smallBlockBytes && !isBusy) return smallBlockBytes;
  return bytesMin <= largeBlockBytes
    ? largeBlockBytes
    : Math.ceil(bytesMin / blockStepBytes) * blockStepBytes;
}

/** A payload in the memory from which a connection will write it. */
export interface StoredPayload {
  /** The memory that holds the payload, where the payload begins in it, and its length. */
  bytes: Uint8Array;
  from: number;
  length: number;
  /** The block that contains `bytes`, while the payload needs it. */
  block: Block | null;
  /**
   * There is room for a header before the payload, and before each chunk that it will be cut into. So it can be written
   * without a copy.
   */
  isFramed: boolean;
}

/** With this much memory in use, or a payload of this size, more data is likely to follow. */
const busyBytes = 8192;
const busyPayloadBytes = 4096;

/**
 * Stores the payloads of a peer's frames. Each is copied once, into memory from which it is written directly. So callers may reuse
 * their buffer immediately, consecutive frames go out in one write, and frames can be retransmitted.
 *
 * Each priority has its own blocks. Frames of one priority are sent in order, so a frame that waits long does not pin memory of
 * other priorities.
 */
export class SendBuffers {
  readonly #pool: BlockPool;
  readonly #target: () => WriteTarget | null;
  /** The block that is being filled, by priority. */
  readonly #filling: (Block | null)[] = [null, null, null, null];
  /** The bytes of all frames in use, and of finished frames that share a block with them. */
  heldBytes = 0;

  /** @param target the connection that frames are written to now. */
  constructor(allocate: Allocate, target: () => WriteTarget | null) {
    this.#pool = new BlockPool(allocate);
    this.#target = target;
  }

  /** @param spareBytes the number of bytes to leave free before the frame. */
  store(frame: StoredPayload, payload: Uint8Array, priority: number, spareBytes = 0): void {
    const { length } = payload;
    const cuts = frame.isFramed ? cutsOf(length) : 0;
    const size = spareBytes + length + headerBytes * (1 + cuts);
    const block = this.#blockFor(priority, size, length);
    frame.block = block;
    frame.bytes = block.bytes;
    frame.from = block.used + spareBytes + headerBytes;
    frame.length = length;
    block.used += size;
    block.liveFrames++;
    block.heldBytes += size;
    this.heldBytes += size;
    for (let cut = 0; cut < cuts; cut++) {
      const at = cut * chunkBytes;
      block.bytes.set(payload.subarray(at, at + chunkBytes), payloadAt(frame, at));
    }
    const at = cuts * chunkBytes;
    block.bytes.set(at === 0 ? payload : payload.subarray(at), payloadAt(frame, at));
  }

  /** Counts bytes that were appended to a frame's payload. */
  grown(block: Block, bytes: number): void {
    block.used += bytes;
    block.heldBytes += bytes;
    this.heldBytes += bytes;
  }

  /**
   * Releases the memory of a frame that will not be sent (again): the peer has acknowledged it, or it was cancelled or abandoned.
   * The memory is reused when no frame needs its block any more, and the connection has sent all of it.
   */
  release(frame: StoredPayload): void {
    const { block } = frame;
    if (block === null) return;
    frame.block = null;
    if (--block.liveFrames > 0) return;
    this.heldBytes -= block.heldBytes;
    block.heldBytes = 0;
    if (!this.#filling.includes(block)) this.#pool.give(block);
    else if (block.isReturned(this.#target())) block.clear();
  }

  /** See `BlockPool`. */
  releaseUnused(isIdle: boolean): void {
    this.#pool.releaseUnused(isIdle);
    if (!isIdle) return;
    for (const [priority, block] of this.#filling.entries())
      if (block?.liveFrames === 0) this.#filling[priority] = null;
  }

  #blockFor(priority: number, size: number, length: number): Block {
    const filling = this.#filling[priority] ?? null;
    if (filling !== null && filling.room >= size) return filling;
    const isBusy = this.heldBytes >= busyBytes || length >= busyPayloadBytes;
    const block = this.#pool.take(size, isBusy, this.#target());
    // A block that has room for nothing else does not replace the one that is being filled.
    if (size * 2 > largeBlockBytes) return block;
    if (filling?.liveFrames === 0) this.#pool.give(filling);
    this.#filling[priority] = block;
    return block;
  }
}

/** The number of cuts that split a payload into chunks. */
const cutsOf = (length: number): number =>
  length <= wholeBytesMax ? 0 : Math.ceil((length - wholeBytesMax) / chunkBytes);

/**
 * Where a chunk of a payload begins in its memory.
 * @param cut where the chunk begins in the payload: a multiple of `chunkBytes`.
 */
export const payloadAt = ({ from, isFramed }: StoredPayload, cut: number): number =>
  from + cut + (isFramed ? (cut / chunkBytes) * headerBytes : 0);

/** For smaller payloads, searching the pool is not worth the time. */
const pooledBytesMin = 4096;
const pooledBytesMax = 8 * 1024 * 1024;

/**
 * Memory for payloads that arrive in several reads or chunks. Payloads that a handler only borrowed are returned and reused. Other
 * handlers may keep their payloads indefinitely, so those are left to the garbage collector.
 */
export class PayloadPool {
  readonly #allocate: Allocate;
  /** The most recently returned buffer is used first, because it is most likely to be in the CPU cache. */
  readonly #free: Uint8Array[] = [];
  #freeBytes = 0;
  /** Buffers that are in use, and may be returned once. */
  readonly #borrowed = new WeakSet<ArrayBufferLike>();
  #isUsed = false;
  /** A buffer has been returned before. So buffers are made a little larger, to fit longer payloads later. */
  #isReused = false;

  constructor(allocate: Allocate = zeroed) {
    this.#allocate = allocate;
  }

  readonly take: Allocate = (length) => {
    if (length < pooledBytesMin) return this.#allocate(length);
    this.#isUsed = true;
    // At most an eighth of a buffer is wasted: a handler that keeps its payload keeps the whole buffer in memory.
    const at = this.#free.findLastIndex(
      (buffer) => buffer.length >= length && buffer.length - length <= length >>> 3,
    );
    const [memory = this.#allocate(this.#isReused ? withSpare(length) : length)] =
      at === -1 ? [] : this.#free.splice(at, 1);
    if (at !== -1) this.#freeBytes -= memory.length;
    this.#borrowed.add(memory.buffer);
    return memory.subarray(0, length);
  };

  /** Takes back a payload that is no longer needed. Foreign or already returned memory is ignored. */
  give(payload: Uint8Array): void {
    // Accessing the underlying buffer is slow.
    if (payload.length < pooledBytesMin) return;
    const { buffer } = payload;
    if (!this.#borrowed.delete(buffer) || this.#freeBytes + buffer.byteLength > pooledBytesMax) return;
    this.#isReused = true;
    this.#free.push(new Uint8Array(buffer));
    this.#freeBytes += buffer.byteLength;
  }

  /** Called regularly: frees everything if nothing was taken since the last call. */
  releaseUnused(): void {
    if (!this.#isUsed) {
      this.#free.length = 0;
      this.#freeBytes = 0;
    }
    this.#isUsed = false;
  }
}

/** Rounded up to an eighth of a power of two. */
function withSpare(length: number): number {
  const step = 1 << (28 - Math.clz32(length));
  return Math.ceil(length / step) * step;
}

const none = new Uint8Array(0);

/**
 * Copies payloads out of a connection's read buffer, which is valid only until the read has been handled. The first payload that is
 * retained is copied together with everything after it in that read, so that one read costs at most one copy.
 */
export class ReadBuffer {
  readonly #markShared: TransportPorts['markShared'];
  #bytes: Uint8Array = none;
  #copy: Uint8Array = none;
  /** Where in `bytes` the copy begins. */
  #copiedFrom = 0;
  /** The buffer that assembles a batch spanning several reads. It is reused, unless a payload in it is retained. */
  #gathered: Uint8Array = none;

  constructor(markShared: TransportPorts['markShared']) {
    this.#markShared = markShared;
  }

  /** The rest of this read is in stable memory. */
  get isCopied(): boolean {
    return this.#copy !== none;
  }

  begin(bytes: Uint8Array): void {
    this.#bytes = bytes;
  }

  /** Memory for a batch that spans several reads. */
  gather(length: number, allocate: Allocate): Uint8Array {
    if (this.#gathered.length < length) this.#gathered = allocate(length);
    return this.#gathered.subarray(0, length);
  }

  isGathered(payload: Uint8Array): boolean {
    return payload.length > 0 && payload.buffer === this.#gathered.buffer;
  }

  releaseUnused(): void {
    this.#gathered = none;
  }

  /** Handles an assembled batch in the middle of a read. */
  during<T>(payload: Uint8Array, handle: () => T): T {
    const bytes = this.#bytes;
    this.end();
    this.begin(payload);
    const result = handle();
    this.end();
    this.begin(bytes);
    return result;
  }

  /**
   * Returns the payload in stable memory. Call it in payload order. A payload that is not in the read buffer is returned unchanged.
   * @param isLent false: the read is already in stable memory, and is not copied.
   */
  retain(payload: Uint8Array, isLent: boolean): Uint8Array {
    const bytes = this.#bytes;
    if (payload.buffer !== bytes.buffer) return payload;
    // Even an empty view would let its holder transfer the read buffer.
    if (payload.length === 0) return new Uint8Array(0);
    const at = payload.byteOffset - bytes.byteOffset;
    if (this.#copy === none) {
      this.#copiedFrom = at;
      const isGivenAway = this.isGathered(bytes);
      if (isGivenAway) this.#gathered = none;
      this.#copy = isLent && !isGivenAway ? bytes.slice(at) : bytes.subarray(at);
      if (this.#copy.length > payload.length) this.#markShared?.(this.#copy.buffer);
    }
    return this.#copy.subarray(at - this.#copiedFrom, at - this.#copiedFrom + payload.length);
  }

  end(): void {
    this.#bytes = none;
    this.#copy = none;
  }
}
