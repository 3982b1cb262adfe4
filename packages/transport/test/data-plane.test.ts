import { strict as assert } from 'node:assert';
import { describe, expect, it, vi } from 'vitest';
import { Prng } from '@cluster/core';
import { TokenBuckets } from '@cluster/core/support';
import { CountingClock } from '@cluster/sim/testing';
import { Assembly } from '../src/peer/assembly.ts';
import { CallTable } from '../src/peer/call-table.ts';
import { callDeadlines, roundUp } from '../src/peer/call-deadlines.ts';
import type { OutgoingFrame, FrameListener } from '../src/peer/outgoing.ts';
import { ReceiveCredit, SendCredit } from '../src/peer/flow-control.ts';
import { SendQueue } from '../src/peer/send-queue.ts';
import { after, ahead } from '../src/wire/sequence.ts';
import { UnacknowledgedFrames } from '../src/peer/unacknowledged.ts';
import { PayloadPool } from '../src/buffers.ts';
import { encodeFrame, flagBits, frameTypes, readSequence } from '../src/wire/frame.ts';

const item = (priority: number, size = 10, waiter: FrameListener | null = null): OutgoingFrame => ({
  type: frameTypes.message,
  flags: priority,
  typeId: 64,
  stream: 0,
  bytes: new Uint8Array(size),
  from: 0,
  length: size,
  block: null,
  isFramed: false,
  listener: waiter,
  attempts: 0,
  isCancelled: false,
  chunkedBytes: 0,
  messages: 1,
  plainLength: 0,
});

const open = { streamWindowBytes: 1 << 29, sessionWindowBytes: 1 << 29 };
const sendQueue = (): SendQueue => new SendQueue(new SendCredit(open));

describe('sequence numbers', () => {
  it('compare by distance, across the wraparound', () => {
    expect(ahead(5, 3)).toBe(2);
    expect(ahead(1, 0xffff_ffff)).toBe(2);
    expect(ahead(0xffff_ffff, 1)).toBe(-2);
    expect(after(0xffff_ffff)).toBe(0);
  });
});

describe('flow control totals', () => {
  it('go beyond 4 GiB, with the same bytes on the wire as in earlier releases', () => {
    const [sender, receiver] = [new SendCredit(open), new ReceiveCredit(open)];
    const cost = 400_000_001;
    for (let total = cost; total < 3 * 2 ** 32; total += cost) {
      sender.charge(2, cost);
      expect([sender.allows(2, cost), receiver.accept(2, cost)]).toEqual([false, true]);
      receiver.consume(2, cost);
      receiver.announce((priority, consumed) => {
        const frame = encodeFrame(frameTypes.credit, undefined, 0, consumed);
        expect(new DataView(frame.buffer).getUint32(12)).toBe(total % 2 ** 32);
        expect(sender.announced(priority, readSequence(frame, 0))).toBe(true);
      });
      expect([sender.used(2), receiver.used(2)]).toEqual([0, 0]);
    }
  });
});

describe('unacknowledged frames', () => {
  it.each([1, 0xffff_ffe0])(
    'are acknowledged in order, resent in order, and keep their numbers (from %i)',
    (first) => {
      const prng = Prng.fromSeed(first);
      const unacked = new UnacknowledgedFrames({ windowMessages: 1024, retriesMax: 1000 }, undefined, first);
      // The model: a plain list.
      const model: { sequence: number; item: OutgoingFrame }[] = [];
      let pointer = 0;
      for (let step = 0; step < 5000; step++) {
        const dice = prng.float();
        if (dice < 0.5 && !unacked.isFull && unacked.resending === 0) {
          const one = item(2, prng.below(50));
          model.push({ sequence: unacked.add(one), item: one });
          pointer = model.length;
        } else if (dice < 0.8 && model.length > 0) {
          const upTo = prng.below(model.length);
          assert.equal(unacked.acknowledge(model[upTo]?.sequence ?? 0), true);
          model.splice(0, upTo + 1);
          pointer = Math.max(0, pointer - upTo - 1);
        } else if (dice < 0.85) {
          unacked.resendAll();
          pointer = 0;
        } else if (unacked.resending > 0) {
          assert.equal(unacked.resendSequence, model[pointer]?.sequence);
          assert.equal(unacked.nextResend(), model[pointer]?.item);
          pointer++;
        }
        expect(unacked.size).toBe(model.length);
        expect(unacked.resending).toBe(model.length - pointer);
        expect(unacked.bytes).toBe(model.reduce((sum, entry) => sum + 16 + entry.item.length, 0));
      }
    },
  );

  it('distinguish an acknowledgement of an unsent frame from a stale one', () => {
    const unacked = new UnacknowledgedFrames({ windowMessages: 64, retriesMax: 3 });
    unacked.add(item(2));
    unacked.add(item(2));
    expect(unacked.acknowledge(3)).toBe(false);
    expect(unacked.acknowledge(0x8000_0000)).toBe(true);
    expect(unacked.size).toBe(2);
    expect(unacked.acknowledge(2)).toBe(true);
    expect(unacked.acknowledge(1)).toBe(true);
    expect(unacked.size).toBe(0);
  });

  it('are dropped after their last retry, leaving a placeholder with their sequence number', () => {
    const unacked = new UnacknowledgedFrames({ windowMessages: 64, retriesMax: 3 });
    const fate: boolean[] = [];
    const one = item(2, 100, { acknowledged: () => undefined, abandoned: (sent) => void fate.push(sent) });
    unacked.add(one);
    for (let attempt = 2; attempt <= 4; attempt++) {
      unacked.resendAll();
      expect(unacked.nextResend()).toMatchObject({ type: frameTypes.message, attempts: attempt });
    }
    expect(fate).toEqual([]);
    for (let again = 0; again < 3; again++) {
      unacked.resendAll();
      // It says what the message was charged.
      expect(unacked.nextResend()).toMatchObject({ type: frameTypes.void, length: 0, stream: 356 });
    }
    expect(fate).toEqual([true]);
    expect(unacked.bytes).toBe(16);
    expect(unacked.acknowledge(1)).toBe(true);
    expect(unacked.bytes).toBe(0);
  });

  it('are bounded', () => {
    const unacked = new UnacknowledgedFrames({ windowMessages: 64, retriesMax: 3 });
    for (let i = 0; i < 64; i++) {
      expect(unacked.isFull).toBe(false);
      unacked.add(item(2));
    }
    expect(unacked.isFull).toBe(true);
  });
});

describe('the send queue', () => {
  it('sends Critical first and shares the rest 8 : 4 : 1 by bytes', () => {
    const queue = sendQueue();
    for (let i = 0; i < 2000; i++) for (const priority of [3, 2, 1]) queue.push(item(priority, 1008));
    for (let i = 0; i < 10; i++) queue.push(item(0));
    for (let i = 0; i < 10; i++) expect(queue.next()?.flags).toBe(0);
    const share = [0, 0, 0, 0];
    for (let i = 0; i < 1300; i++) {
      const priority = queue.next()?.flags ?? 0;
      share[priority] = (share[priority] ?? 0) + 1;
    }
    expect(share[1]).toBeGreaterThan(750);
    expect(share[1]).toBeLessThan(850);
    expect(share[3]).toBeGreaterThan(80);
    expect(share[3]).toBeLessThan(120);
  });

  it('never lets Critical starve the other priorities: they get a fifth', () => {
    const queue = sendQueue();
    for (let i = 0; i < 5000; i++) queue.push(item(0, 1008));
    for (let i = 0; i < 5000; i++) queue.push(item(3, 1008));
    const first = Array.from({ length: 3000 }, () => queue.next()?.flags);
    const low = first.filter((flags) => flags === 3).length;
    expect(first.slice(0, 200)).toEqual(Array.from({ length: 200 }, () => 0));
    expect(low).toBeGreaterThan(450);
    expect(low).toBeLessThan(650);
  });

  it('does not attribute the chunks of a sent message to the next one', () => {
    const queue = sendQueue();
    queue.push(item(2, 100_000));
    queue.push(item(2, 100_000));
    const [ofFirst, , ofSecond] = [queue.next(), queue.next(), queue.next()];
    queue.chunkAcknowledged(ofFirst as OutgoingFrame);
    expect(queue.acknowledgedChunkBytes).toBe(0);
    queue.chunkAcknowledged(ofSecond as OutgoingFrame);
    expect(queue.acknowledgedChunkBytes).toBe(65_536);
  });

  it('splits large messages into chunks, and interleaves other messages', () => {
    const queue = sendQueue();
    const large = item(2, 300_000);
    queue.push(large);
    const chunk = queue.next() as OutgoingFrame;
    expect(chunk).toMatchObject({ type: frameTypes.chunk, stream: 300_000 });
    queue.chunkAcknowledged(chunk);
    expect(queue.acknowledgedChunkBytes).toBe(65_536);
    queue.push(item(1));
    queue.push(item(0));
    expect(queue.bytes).toBe(16 + 300_000 - 65_536 + 2 * 26);
    expect([queue.next()?.flags, queue.next()?.flags]).toEqual([0, 1]);
    const rest: number[] = [];
    for (let one = queue.next(); one !== undefined; one = queue.next()) rest.push(one.length);
    expect(rest).toEqual([65_536, 65_536, 65_536, 300_000 - 4 * 65_536]);
    expect(large).toMatchObject({ type: frameTypes.message, flags: 2 | 8, plainLength: 300_000 });
    expect([queue.size, queue.bytes, queue.acknowledgedChunkBytes]).toEqual([0, 0, 0]);
  });

  it('notifies the peer when the rest of a message is abandoned, and charges it only once', () => {
    const credit = new SendCredit({ streamWindowBytes: 400_000, sessionWindowBytes: 400_000 });
    const queue = new SendQueue(credit);
    const large = item(2, 300_000);
    queue.push(large);
    queue.next();
    queue.cancel(large);
    expect([queue.size, queue.bytes]).toEqual([1, 16]);
    expect(queue.next()).toMatchObject({ type: frameTypes.void, flags: 2 | 8, stream: 300_256 });
    expect([queue.size, queue.bytes, queue.acknowledgedChunkBytes]).toEqual([0, 0, 0]);
    // Until the peer returns the credit, another message of that size does not fit.
    queue.push(item(2, 300_000));
    expect(queue.next()).toBeUndefined();
    expect(credit.announced(2, 300_257)).toBe(false);
    expect(credit.announced(2, 300_256)).toBe(true);
    expect(queue.next()).toMatchObject({ type: frameTypes.chunk });
    // A new session restarts the partly sent message.
    queue.restart(new SendCredit(open));
    expect([queue.bytes, queue.acknowledgedChunkBytes]).toEqual([300_016, 0]);
    expect(queue.next()).toMatchObject({ type: frameTypes.chunk, length: 65_536 });
  });

  it('compresses a message when it starts sending it, and restarts from the uncompressed original', () => {
    const credit = new SendCredit({ streamWindowBytes: 400_000, sessionWindowBytes: 400_000 });
    const queue = new SendQueue(credit);
    const asked: number[] = [];
    queue.compress = (bytes) => {
      asked.push(bytes.length);
      return bytes.length < 200_000 ? null : bytes.subarray(0, bytes.length / 2);
    };
    const [plain, large] = [item(2, 300), item(2, 300_000)];
    for (const one of [plain, large]) one.flags |= flagBits.compressed;
    for (const one of [plain, large]) queue.push(one);
    expect([asked, queue.bytes]).toEqual([[], 300_332]);
    expect(queue.next()).toMatchObject({ type: frameTypes.message, flags: 2, length: 300 });
    expect(queue.next()).toMatchObject({ type: frameTypes.chunk, stream: 150_000, flags: 2 });
    // It is charged at its uncompressed size.
    expect([asked, queue.bytes, credit.used(2)]).toEqual([
      [300, 300_000],
      // Until all of it has been sent, because it may have to restart.
      16 + 300_000 - 65_536,
      300_256 + 556,
    ]);
    // The next peer may not accept compressed messages.
    queue.compress = null;
    queue.restart(new SendCredit(open));
    expect(queue.bytes).toBe(300_016);
    const sizes: number[] = [];
    for (let one = queue.next(); one !== undefined; one = queue.next()) sizes.push(one.length);
    expect(sizes).toEqual([65_536, 65_536, 65_536, 65_536, 300_000 - 4 * 65_536]);
    expect(large).toMatchObject({ flags: 2 | flagBits.completes, plainLength: 300_000 });
    expect([queue.size, queue.bytes]).toEqual([0, 0]);
  });

  it('reports the charged size of an abandoned compressed message', () => {
    const queue = sendQueue();
    queue.compress = (bytes) => bytes.subarray(0, bytes.length / 2);
    const large = item(2, 300_000);
    large.flags |= flagBits.compressed;
    queue.push(large);
    queue.next();
    queue.cancel(large);
    expect(queue.next()).toMatchObject({ type: frameTypes.void, stream: 300_256 });
    expect([queue.size, queue.bytes]).toEqual([0, 0]);
  });

  it('holds back a stream that is not consumed, but not other streams', () => {
    const queue = new SendQueue(new SendCredit({ streamWindowBytes: 3000, sessionWindowBytes: 4000 }));
    for (const priority of [0, 1, 2, 3]) for (let i = 0; i < 5; i++) queue.push(item(priority, 744));
    const taken = [0, 0, 0, 0];
    for (let one = queue.next(); one !== undefined; one = queue.next())
      taken[one.flags] = (taken[one.flags] ?? 0) + 1;
    // Critical has a window of its own; the others share the session's.
    expect(taken).toEqual([3, 3, 1, 0]);
  });

  it('carries no response into the next session, whose streams are different', () => {
    const queue = sendQueue();
    const begun = { ...item(2, 300_000), type: frameTypes.response };
    queue.push(begun);
    expect(queue.next()).toMatchObject({ type: frameTypes.chunk });
    for (const type of [frameTypes.response, frameTypes.error, frameTypes.cancel, frameTypes.request])
      queue.push({ ...item(2), type });
    queue.endSession();
    queue.restart(new SendCredit(open));
    expect([queue.size, queue.bytes]).toEqual([1, 26]);
    expect(queue.next()).toMatchObject({ type: frameTypes.request });
    expect(queue.next()).toBeUndefined();
  });

  it('counts queued messages, excluding cancelled ones', () => {
    const queue = sendQueue();
    const [first, second] = [item(2, 84), item(2, 84)];
    queue.push(first);
    queue.push(second);
    expect([queue.size, queue.bytes]).toEqual([2, 200]);
    queue.cancel(first);
    queue.cancel(first);
    expect([queue.size, queue.bytes]).toEqual([1, 100]);
    expect(queue.next()).toBe(second);
    expect([queue.size, queue.bytes]).toEqual([0, 0]);
    expect(queue.next()).toBeUndefined();
  });
});

describe('the call table', () => {
  it.each([1, 0xffff_ff00])(
    'finds each call by ID and never reuses a live ID, even across the wraparound (from %i)',
    (first) => {
      const prng = Prng.fromSeed(first);
      const table = new CallTable<{ readonly stream: number }>(first);
      const model = new Map<number, { readonly stream: number }>();
      for (let step = 0; step < 6000; step++) {
        // Some calls stay for long; most end soon.
        if (model.size < 200 && prng.chance(0.52)) {
          const call = { stream: table.nextStream() };
          assert.equal(model.has(call.stream), false);
          assert.notEqual(call.stream, 0);
          table.add(call);
          model.set(call.stream, call);
        } else {
          const streams = [...model.keys()];
          const stream = streams[Math.floor(streams.length * prng.float() ** 0.2)] ?? 5;
          table.take(stream);
          model.delete(stream);
          assert.equal(table.get(stream), undefined);
        }
        assert.equal(table.size, model.size);
      }
      for (const [stream, call] of model) expect(table.get(stream)).toBe(call);
      expect(table.all()).toEqual([...model.values()]);
      expect(model.size).toBeGreaterThan(50);
      expect(table.get(0)).toBeUndefined();
      const size = table.size;
      table.take(0);
      expect(table.size).toBe(size);
    },
  );
});

describe('reassembly of a large message', () => {
  it('uses a chunk that was read in place, and copies any other', () => {
    const assembly = new Assembly();
    expect(assembly.place(2, 3)).toBeNull();
    expect(assembly.add(2, 8, Uint8Array.of(1, 2))).toBe(true);
    const place = assembly.place(2, 3) as Uint8Array;
    place.set([3, 4, 5]);
    expect(assembly.place(2, 7)).toBeNull();
    expect(assembly.place(3, 1)).toBeNull();
    expect(assembly.add(2, 8, place)).toBe(true);
    expect(assembly.add(2, 8, Uint8Array.of(6))).toBe(true);
    const last = assembly.place(2, 2) as Uint8Array;
    last.set([7, 8]);
    // A chunk that was not read in place counts, not the previous content of that place.
    const whole = assembly.finish(2, Uint8Array.of(9, 10)) as Uint8Array;
    expect([...whole]).toEqual([1, 2, 3, 4, 5, 6, 9, 10]);
    expect(whole.buffer).toBe(place.buffer);
  });
});

describe('token buckets', () => {
  it('above the limit are evicted, full ones first, because that changes nothing', () => {
    const buckets = new TokenBuckets({ perSecond: 1, burst: 2 }, 3);
    const taken = (name: string, nowMs: number): number =>
      [1, 2, 3].filter(() => buckets.take(name, nowMs)).length;
    expect([taken('a', 0), taken('b', 0), buckets.take('c', 500)]).toEqual([2, 2, true]);
    expect(buckets.take('a', 1000)).toBe(true);
    // c is full, and is evicted; b, which was used before it, is not.
    expect(taken('d', 1500)).toBe(2);
    expect(taken('b', 1500)).toBe(1);
    // None is full: a's bucket is the least recently used.
    expect(taken('e', 1600)).toBe(2);
    expect(taken('a', 1600)).toBe(2);
  });

  it('reassembly reuses the buffers of chunks, but never that of the complete message', () => {
    let made = 0;
    const bodies = new PayloadPool((bytes) => {
      made++;
      return new Uint8Array(bytes);
    });
    const assembly = new Assembly(bodies);
    for (let i = 0; i < 10; i++) {
      const first = bodies.take(65_536).fill(1);
      expect(assembly.add(2, 140_000, first)).toBe(true);
      const second = (assembly.place(2, 65_536) as Uint8Array).fill(2);
      expect(assembly.add(2, 140_000, second)).toBe(true);
      const whole = assembly.finish(2, bodies.take(140_000 - 131_072).fill(3)) as Uint8Array;
      const other = bodies.take(140_000).fill(9);
      expect([whole[0], whole[65_536], whole[131_072], whole.at(-1)]).toEqual([1, 2, 3, 3]);
      for (const body of [whole, other]) bodies.give(body);
    }
    // One for assembly, one for the last chunks, and two for the complete messages.
    expect(made).toBe(4);
  });
});

describe('call deadlines', () => {
  it('expire in order, never early and at most 10 ms late, unless they were deleted', async () => {
    const clock = new CountingClock();
    const deadlines = callDeadlines({ clock });
    await clock.advance(1_000_000);
    const expiredMs: number[] = [];
    const expire = (): void => void expiredMs.push(clock.nowMs() - 1_000_000);
    const calls = [700, 12_000, 5120, 995, 30, 0].map((timeoutMs) => ({
      dueMs: roundUp(clock.nowMs(), timeoutMs),
      place: -1,
      expire,
    }));
    for (const call of calls) deadlines.add(call);
    deadlines.delete(calls[0]!);
    await clock.advance(20_000);
    expect(expiredMs).toEqual([10, 30, 1000, 5120, 12_000]);
    expect(clock.waiting.size).toBe(0);
  });

  it('leave one turn of the event loop to read a response that arrived during a stall', async () => {
    const clock = new CountingClock();
    const deferred: (() => void)[] = [];
    const expire = vi.fn();
    callDeadlines({ clock, defer: (run) => void deferred.push(run) }).add({ dueMs: 300, place: -1, expire });
    await clock.advance(320);
    expect(expire).not.toHaveBeenCalled();
    for (const run of deferred) run();
    expect(expire).toHaveBeenCalledOnce();
  });
});
