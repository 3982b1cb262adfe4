import { strict as assert } from 'node:assert';
import { describe, expect, it } from 'vitest';
import { Prng } from '@cluster/core';
import { SendBuffers } from '../src/buffers.ts';
import { newFrame, type OutgoingFrame } from '../src/peer/outgoing.ts';
import { SendCredit } from '../src/peer/flow-control.ts';
import { SendQueue } from '../src/peer/send-queue.ts';
import { UnacknowledgedFrames } from '../src/peer/unacknowledged.ts';
import { type Block, largeBlockBytes, BlockPool } from '../src/buffers.ts';
import { flagBits, frameTypes } from '../src/wire/frame.ts';

const outlet = { id: 1, leftBytes: 0 as number | null };

const setUp = () => {
  const blocks: number[] = [];
  const allocate = (bytes: number): Uint8Array => {
    blocks.push(bytes);
    return new Uint8Array(bytes);
  };
  const at = { ...outlet };
  const buffers = new SendBuffers(allocate, () => at);
  const store = (length: number, priority = 2, fill = 1): OutgoingFrame => {
    const item = newFrame(frameTypes.message, priority, 64, 0, null);
    buffers.store(item, new Uint8Array(length).fill(fill), item.flags & 3);
    return item;
  };
  /** As a stream does: the block is borrowed until this many bytes are flushed. */
  const lend = (item: OutgoingFrame, given: number): void => (item.block as Block).lend(at.id, given);
  return { buffers, at, blocks, store, lend };
};

const holds = ({ bytes, from, length }: OutgoingFrame, fill: number): boolean =>
  bytes.subarray(from, from + length).every((byte) => byte === fill);

describe('the buffers', () => {
  it('reserve room for a header before each payload, and pack payloads contiguously', () => {
    const { store } = setUp();
    const [a, b] = [store(300), store(200)];
    expect([a.from, b.from]).toEqual([16, 16 + 300 + 16]);
    expect(a.bytes === b.bytes).toBe(true);
  });

  it('start small, and switch to large blocks under heavy writes', () => {
    const { blocks, store } = setUp();
    for (let i = 0; i < 60; i++) store(300);
    expect(blocks).toEqual([16_384, largeBlockBytes]);
    store(65_000);
    expect(blocks).toHaveLength(2);
    // A payload that would leave no room for another gets its own block, and the current block stays in use.
    const own = store(1_000_000);
    expect(store(10).bytes === own.bytes).toBe(false);
    expect(blocks.slice(2)).toEqual([1_048_576]);
  });

  it('use separate blocks per priority, so that waiting data does not pin other data', () => {
    const { buffers, blocks, store } = setUp();
    const low = store(10, 3);
    for (let i = 0; i < 100; i++)
      for (const item of [store(60_000, 1), store(60_000, 1)]) buffers.release(item);
    expect(buffers.heldBytes).toBe(26);
    expect(blocks.length).toBeLessThan(5);
    expect(holds(low, 1)).toBe(true);
  });

  it('reuse a block once all its payloads are released and the stream holds none of it', () => {
    const { buffers, at, store, lend } = setUp();
    const items = [store(130_000), store(130_000)] as const;
    const { bytes } = items[0];
    lend(items[1], 260_032);
    const isReused = (): boolean => {
      const item = store(130_000);
      const isSame = item.bytes === bytes;
      if (!isSame) lend(item, 0);
      return isSame;
    };
    expect(isReused()).toBe(false);
    at.leftBytes = 260_031;
    for (const item of items) buffers.release(item);
    for (const leftBytes of [260_031, null]) {
      at.leftBytes = leftBytes;
      expect([isReused(), isReused()]).toEqual([false, false]);
    }
    at.leftBytes = 260_032;
    expect([isReused(), isReused()]).toContain(true);
  });

  it('never reuse memory passed to a previous stream, which may still hold it', () => {
    const { buffers, at, store, lend } = setUp();
    const item = store(260_000);
    const { bytes } = item;
    lend(item, 1);
    at.id = 2;
    // Sent again on another stream, and acknowledged there.
    lend(item, 1);
    buffers.release(item);
    Object.assign(at, { leftBytes: 1_000_000 });
    for (let i = 0; i < 40; i++) {
      const next = store(260_000);
      expect(next.bytes === bytes).toBe(false);
      buffers.release(next);
    }
  });

  it('count released neighbours of a pending frame as held, until it is released', () => {
    const { buffers, store } = setUp();
    const [a, b, c] = [store(1000), store(2000), store(3000)];
    buffers.release(a);
    buffers.release(c);
    expect(buffers.heldBytes).toBe(6048);
    buffers.release(b);
    buffers.release(b);
    expect(buffers.heldBytes).toBe(0);
    // The block is reused from its start.
    expect(store(10).from).toBe(16);
  });

  it('keep a bounded number of blocks, and none when idle', () => {
    const { buffers, blocks, store } = setUp();
    const many = Array.from({ length: 60 }, () => store(260_000));
    for (const item of many) buffers.release(item);
    blocks.length = 0;
    const again = Array.from({ length: 60 }, () => store(260_000));
    // 12 MiB of them were kept.
    expect(blocks).toHaveLength(60 - Math.floor((12 * 1024 * 1024) / largeBlockBytes));
    for (const item of again) buffers.release(item);
    buffers.releaseUnused(true);
    blocks.length = 0;
    store(260_000);
    expect(blocks).toHaveLength(1);
  });
});

describe('a block pool', () => {
  it('frees blocks that stay unused, and keeps those that are reused', () => {
    let made = 0;
    const pool = new BlockPool((bytes) => {
      made++;
      return new Uint8Array(bytes);
    });
    const use = (count: number): void => {
      const taken = Array.from({ length: count }, () => pool.take(200_000, true, outlet));
      for (const block of taken) pool.give(block);
    };
    use(20);
    for (let look = 0; look < 5; look++) {
      pool.releaseUnused(false);
      use(5);
    }
    expect(made).toBe(20);
    use(20);
    expect(made).toBe(35);
  });

  it('never returns a block far larger than requested', () => {
    const pool = new BlockPool((bytes) => new Uint8Array(bytes));
    const large = pool.take(1_000_000, true, outlet);
    pool.give(large);
    expect(pool.take(10, false, outlet) === large).toBe(false);
    expect(pool.take(600_000, true, outlet) === large).toBe(true);
  });
});

/** Payloads are stored, queued, chunked, acknowledged, resent, cancelled or abandoned, in any order. */
function livedThrough(
  seed: number,
  when: 'when it is over' | 'never' | 'when it leaves' = 'when it is over',
): { readonly wrong: number; readonly heldBytes: number } {
  const prng = Prng.fromSeed(seed);
  const at = { id: 1, leftBytes: Number.MAX_SAFE_INTEGER };
  const buffers = new SendBuffers(
    (bytes) => new Uint8Array(bytes),
    () => at,
  );
  const release = (item: OutgoingFrame): void => {
    if (when !== 'never') buffers.release(item);
  };
  const windows = { streamWindowBytes: 1 << 29, sessionWindowBytes: 1 << 29 };
  const queue = new SendQueue(new SendCredit(windows), release);
  queue.compress = (bytes) => (prng.chance(0.5) ? bytes.slice(0, bytes.length / 2) : null);
  let unacked = new UnacknowledgedFrames({ windowMessages: 1024, retriesMax: 3 }, release);
  const fills = new Map<number, number>();
  const sent: { readonly sequence: number; readonly frame: OutgoingFrame; readonly fill: number }[] = [];
  const stored: OutgoingFrame[] = [];
  let wrong = 0;
  for (let step = 0; step < 1000; step++) {
    const dice = prng.float();
    if (dice < 0.4) {
      const flags = prng.below(4) + (prng.chance(0.1) ? flagBits.compressed : 0);
      const item = newFrame(frameTypes.message, flags, step, 0, null);
      const fill = 1 + prng.below(255);
      const length = 1 + prng.below(prng.chance(0.1) ? 300_000 : 2000);
      buffers.store(item, new Uint8Array(length).fill(fill), item.flags & 3);
      fills.set(step, fill);
      stored.push(item);
      queue.push(item);
    } else if (dice < 0.8 && !unacked.isFull) {
      const frame = queue.next();
      if (frame !== undefined) {
        const sequence = unacked.add(frame);
        // For a chunk, it is only in the bytes.
        const fill = frame.bytes[frame.from] ?? 0;
        if (frame.type === frameTypes.message && fill !== fills.get(frame.typeId)) wrong++;
        sent.push({ sequence, frame, fill });
        if (when === 'when it leaves') buffers.release(frame);
      }
    } else if (dice < 0.95 && sent.length > 0) {
      const count = 1 + prng.below(sent.length);
      unacked.acknowledge(sent[count - 1]?.sequence ?? 0);
      sent.splice(0, count);
    } else if (dice < 0.98) {
      const item = stored[prng.below(stored.length)];
      if (item !== undefined && item.attempts === 0) queue.cancel(item);
    } else if (dice < 0.99) {
      unacked.abandonAll(() => undefined);
      sent.length = 0;
      queue.endSession();
      queue.restart(new SendCredit(windows));
      unacked = new UnacknowledgedFrames({ windowMessages: 1024, retriesMax: 3 }, release);
    }
    const seen = sent[prng.below(Math.max(1, sent.length))];
    if (seen !== undefined && !holds(seen.frame, seen.fill)) wrong++;
  }
  unacked.abandonAll(() => undefined);
  queue.abandonAll(() => undefined);
  return { wrong, heldBytes: buffers.heldBytes };
}

describe('a sent payload', () => {
  it.each([1, 2, 3, 4, 5, 6])(
    'stays intact in its buffer until it is settled, and is held no longer (seed %i)',
    (seed) => {
      assert.deepEqual(livedThrough(seed), { wrong: 0, heldBytes: 0 });
    },
  );

  it('would leak if it were not released', () => {
    expect(livedThrough(1, 'never').heldBytes).toBeGreaterThan(1_000_000);
  });

  it('would be overwritten if it were released on sending', () => {
    expect(livedThrough(1, 'when it leaves').wrong).toBeGreaterThan(0);
  });
});
