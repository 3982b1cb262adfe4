import { defineMessage } from '@cluster/transport/codec';
import { unpack } from 'msgpackr';
import { describe, expect, expectTypeOf, it } from 'vitest';
import * as z from 'zod';
import { Service } from './service-world.ts';

const date = z.codec(z.number(), z.date(), { decode: (ms) => new Date(ms), encode: (at) => at.getTime() });
const entry = z.object({ key: z.string().max(8), value: z.instanceof(Uint8Array), at: date.optional() });
const Put = defineMessage(64, entry, z.object({ version: z.bigint(), size: z.int() }));
const value = Uint8Array.of(1, 2, 3);

/** Two transports, and a function that runs them until a call has settled. */
function pair() {
  const service = new Service();
  const settle = async <T>(call: Promise<T>): Promise<T> => {
    await Promise.allSettled([call, service.run(100)]);
    return call;
  };
  return { a: service.start('a'), b: service.start('b'), settle };
}

describe('a typed message', () => {
  it('carries a request and its response with their types', async () => {
    const { a, b, settle } = pair();
    const seen: unknown[] = [];
    Put.handle(b, async (put, { from }) => {
      seen.push({ ...put, from });
      return { version: 2n ** 60n, size: 100 };
    });
    const response = await settle(Put.request(a, 'b', { key: 'k', value, at: new Date(5) }));
    expectTypeOf(response).toEqualTypeOf<{ version: bigint; size: number }>();
    expect(response).toEqual({ version: 2n ** 60n, size: 100 });
    expect(Put.post(a, 'b', { key: 'post', value, at: undefined })).toBe(true);
    await settle(Put.send(a, 'b', { key: 'send', value }));
    expect(seen).toStrictEqual([
      { key: 'k', value, at: new Date(5), from: 'a' },
      { key: 'post', value, from: 'a' },
      { key: 'send', value, from: 'a' },
    ]);
  });

  it('is standard MessagePack, without the fields that its schema lacks', async () => {
    const { a, b, settle } = pair();
    const seen: unknown[] = [];
    b.handle(65, (bytes) => void seen.push(unpack(bytes)));
    const user = { age: 100, password: 'secret' };
    await settle(defineMessage(65, z.object({ age: z.int() })).request(a, 'b', user));
    expect(seen).toEqual([{ age: 100 }]);
  });

  it('lets either side add an optional field', async () => {
    const { a, b, settle } = pair();
    const [v1, v2] = [z.object({ n: z.int() }), z.object({ n: z.int(), note: z.string().optional() })];
    defineMessage(65, v1, v1).handle(b, ({ n }) => ({ n: n + 1 }));
    expect(await settle(defineMessage(65, v2, v2).request(a, 'b', { n: 1, note: 'new' }))).toEqual({ n: 2 });
  });

  it.each<[string, z.ZodType, unknown, string]>([
    ['a value that does not match', entry, { key: 'far too long', value }, 'TRANSPORT_CODEC_INVALID'],
    ['a Date', z.date(), new Date(), 'TRANSPORT_CODEC_INVALID'],
    ['a transform', z.string().transform(Number), 5, 'TRANSPORT_CODEC_SCHEMA'],
  ])('is not sent for %s', async (_what, schema, request, code) => {
    const { a } = pair();
    await expect(defineMessage(65, schema).request(a, 'b', request)).rejects.toMatchObject({ code });
    expect(a.peers()).toEqual([]);
  });

  it('keeps invalid requests from the handler, and reports an invalid response as possibly applied', async () => {
    const { a, b, settle } = pair();
    Put.handle(b, () => expect.unreachable());
    for (const bytes of [Uint8Array.of(0xc1), Uint8Array.of(0x80), new Uint8Array(0)])
      await expect(settle(a.request('b', 64, bytes))).rejects.toMatchObject({
        remoteCode: 'TRANSPORT_CODEC_REFUSED',
      });
    b.handle(65, () => Uint8Array.of(0xc0));
    await expect(settle(defineMessage(65, z.int(), z.int()).request(a, 'b', 1))).rejects.toMatchObject({
      code: 'TRANSPORT_CODEC_REFUSED',
      retry: 'unsafe',
    });
  });

  it('rejects an invalid definition', () => {
    expect(() => defineMessage(0, entry)).toThrow(/typeId/);
    expect(() => defineMessage(64, { key: z.string() } as never)).toThrow(/schema/);
  });
});
