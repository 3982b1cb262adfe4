import { describe, expect, it } from 'vitest';
import { type ByteStream, frameReader, FrameWriter } from '../src/transport/contenders/framing.ts';
import { decode, encode, kinds } from '../src/transport/message.ts';

/** What a writer made of frames, as one run of bytes. */
async function written(frames: readonly Uint8Array[]): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  const stream: ByteStream = {
    write: (bytes, done) => {
      chunks.push(bytes);
      done();
    },
    together: (writes) => writes(),
    onData: () => undefined,
  };
  const writer = new FrameWriter(stream);
  for (const frame of frames) writer.push(frame);
  await writer.ready();
  writer.flush();
  return Buffer.concat(chunks);
}

describe("the baseline's framing", () => {
  const sizes = [0, 1, 3, 255, 16_380, 16_381, 65_531, 65_532, 65_536, 200_000, 5];
  const frames = sizes.map((size, i) => Buffer.alloc(size, i + 1));

  it.each([1, 3, 7, 1000, 16_384, 1_000_000])(
    'round-trips frames when read %i bytes at a time',
    async (step) => {
      const bytes = await written(frames);
      const read: Buffer[] = [];
      const push = frameReader((frame) => read.push(Buffer.from(frame)));
      for (let at = 0; at < bytes.length; at += step) push(bytes.subarray(at, at + step));
      expect(read.map((frame) => frame.length)).toEqual(sizes);
      expect(read.every((frame, i) => frame.equals(frames[i] as Buffer))).toBe(true);
    },
  );

  it('reuses a buffer only after the stream has released it', async () => {
    const given: { readonly bytes: Uint8Array; readonly copy: Buffer; readonly done: () => void }[] = [];
    const writer = new FrameWriter(
      {
        write: (bytes, done) => void given.push({ bytes, copy: Buffer.from(bytes), done }),
        together: (writes) => writes(),
        onData: () => undefined,
      },
      true,
    );
    const memory = new Set<ArrayBufferLike>();
    const read: number[] = [];
    const push = frameReader((frame) => read.push(frame.length, frame[0] ?? 0), true);
    for (let i = 0; i < 40; i++) {
      writer.push(Buffer.alloc(65_536, i));
      // Two are in flight at any time.
      if (given.length < 3) continue;
      const [oldest] = given.splice(0, 1);
      if (oldest === undefined) continue;
      expect(oldest.copy.equals(oldest.bytes)).toBe(true);
      memory.add(oldest.bytes.buffer);
      push(oldest.bytes);
      oldest.done();
    }
    expect(memory.size).toBeLessThan(6);
    expect(read).toEqual(Array.from({ length: 38 }, (_, i) => [65_536, i]).flat());
  });

  it('rejects frames while too much data is queued for the stream', () => {
    const writer = new FrameWriter({
      write: () => undefined,
      together: (writes) => writes(),
      onData: () => undefined,
    });
    let taken = 0;
    while (!writer.full && taken < 10_000) {
      writer.push(new Uint8Array(1000));
      taken++;
    }
    expect(taken).toBeGreaterThan(500);
    expect(taken).toBeLessThan(600);
  });
});

describe('the benchmark codec', () => {
  it('round-trips its input', () => {
    const message = { t: kinds.post, id: 7, k: 'orders:1', p: Uint8Array.of(1, 2, 3) };
    const { t, id, k, p } = decode(encode(message));
    expect([t, id, k, [...p]]).toEqual([1, 7, 'orders:1', [1, 2, 3]]);
  });
});
