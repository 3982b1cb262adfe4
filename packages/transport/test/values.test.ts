/** A value arrives equal, or its sender gets an error. */
import { runInNewContext } from 'node:vm';
import { defineMessage, ObjectCodec } from '@cluster/transport/codec';
import { expect, it } from 'vitest';
import * as z from 'zod';
import { Service } from './service-world.ts';

const Echo = defineMessage(70, z.object({ data: z.unknown() }), z.object({ data: z.unknown() }));

async function echo(data: unknown, respond = (received: unknown): unknown => received): Promise<unknown> {
  const service = new Service();
  const [a, b] = [service.start('a'), service.start('b')];
  Echo.handle(b, (request) => ({ data: respond(request.data) }));
  const [response] = await Promise.all([Echo.request(a, 'b', { data }), service.run(200)]);
  return response.data;
}

it.each<[string, unknown]>([
  ['numbers', [0, -0, NaN, Infinity, -Infinity, 2 ** 53, -1.5, -Number.MIN_VALUE, -2 * Number.MIN_VALUE]],
  [
    '-0 beside the bytes of its stand-in',
    { a: -0, b: Uint8Array.of(0xcb, 0x80, 0, 0, 0, 0, 0, 0, 1), c: -0 },
  ],
  ['bigints', [0n, -(2n ** 63n), 2n ** 64n - 1n]],
  ['strings', ['', '\0', '👍', `\ufeff${'x'.repeat(100)}`]],
  ['keys', { constructor: 1, hasOwnProperty: 2, '': 3, 7: null }],
])('carries %s', async (_name, value) => {
  expect(await echo(value)).toEqual(value);
});

it('carries plain data without a prototype, or from another realm', async () => {
  expect(await echo(Object.groupBy([1], () => 'odd'))).toStrictEqual({ odd: [1] });
  expect(await echo(runInNewContext('({ a: [Uint8Array.of(1)] })'))).toStrictEqual({ a: [Uint8Array.of(1)] });
});

it('rejects the response of a raw handler that is not bytes', async () => {
  const service = new Service();
  const [a, b] = [service.start('a'), service.start('b')];
  b.handle(71, () => 'ok' as never);
  const failure = a.request('b', 71, Uint8Array.of(1)).catch((error: unknown) => error);
  await service.run(200);
  expect(await failure).toMatchObject({
    remoteCode: 'TRANSPORT_ARGUMENT_INVALID',
    remoteMessage: expect.stringContaining('The handler of message type 71') as unknown,
  });
});

const cycle: unknown[] = [];
cycle.push(cycle);

it.each<[string, unknown]>([
  ['Error', new Error('disk full')],
  ['Map', new Map([[1, 'one']])],
  ['Set', new Set([1])],
  ['Date', new Date(0)],
  ['RegExp', /a/],
  ['URL', new URL('http://127.0.0.1/')],
  ['Float32Array', Float32Array.of(1.5)],
  ['ArrayBuffer', new ArrayBuffer(1)],
  ['DataView', new DataView(new ArrayBuffer(1))],
  ['Promise', Promise.resolve()],
  ['Number', Object(1)],
  [
    'Point',
    new (class Point {
      x = 1;
    })(),
  ],
  ['Row', new (class Row extends Array {})()],
  ['array with properties', /a/.exec('a')],
  ['bigint', 2n ** 64n],
  ['undefined', [undefined]],
  ['function', () => 1],
  ['symbol', Symbol('a')],
  ['symbol key', { [Symbol('a')]: 1 }],
  ['nested', cycle],
  ['lone surrogate', '\ud83d'],
  ['lone surrogate', { '\ud83d': 1 }],
  ['__proto__', JSON.parse('{"__proto__":1}')],
])('rejects and names: %s', async (name, value) => {
  const named = { message: expect.stringContaining(name) as unknown };
  await expect(echo([value])).rejects.toMatchObject({ code: 'TRANSPORT_CODEC_INVALID', ...named });
  await expect(echo(1, () => value)).rejects.toMatchObject({
    remoteCode: 'TRANSPORT_CODEC_INVALID',
    ...named,
  });
  const codec = new ObjectCodec({
    name: 'c',
    version: 1,
    kinds: { job: z.strictObject({ data: z.custom(Boolean) }) },
  });
  expect(() => codec.encode('job', { data: value })).toThrow('Cannot encode job');
});

it('rejects the key __proto__ of a record, which zod would drop', () => {
  const Labels = defineMessage(72, z.object({ sets: z.array(z.record(z.string(), z.unknown())) }));
  const service = new Service();
  const a = service.start('a');
  const sets = [JSON.parse('{"__proto__":1}') as Record<string, unknown>];
  expect(() => Labels.post(a, 'b', { sets })).toThrow('the key __proto__');
});

it.each([
  ['Error', new Error('lost')],
  ['Map', new Map([['a', 1]])],
])('rejects what a loose object would copy as an empty one: %s', (name, details) => {
  const Report = defineMessage(73, z.object({ details: z.looseObject({}) }));
  const a = new Service().start('a');
  expect(() => Report.post(a, 'b', { details: details as never })).toThrow(`an instance of ${name}`);
});
