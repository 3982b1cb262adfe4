import { expect, it, vi } from 'vitest';
import * as z from 'zod';
import { list, parsed, parseJson } from '../src/node/server/json-input.ts';
import { chunkLength, chunksOf, LazyList } from '../src/node/server/json-output.ts';

const parse = (text: string): unknown => parseJson(Buffer.from(text));

it('stops validating at the first invalid item, and names it', () => {
  const isValid = vi.fn((item: unknown) => item === 1);
  const schema = z.object({ rows: list(z.object({ values: list(z.custom(isValid, 'is wrong')) })) });
  const rows = [{ values: [1] }, ...Array.from({ length: 100 }, () => ({ values: [1, 2, 3] }))];
  expect(() => parsed(schema, { rows })).toThrow('rows.1.values.1: is wrong');
  expect(isValid).toHaveBeenCalledTimes(3);
});

it('refuses deep nesting and dense values before it parses them', () => {
  expect(() => parse('['.repeat(257) + ']'.repeat(257))).toThrow('nesting limit of 256');
  expect(() => parse(`[${'{},'.repeat(10_000)}{}]`)).toThrow('JSON values');
});

it('accepts the densest valid requests, and ignores brackets in strings', () => {
  for (const item of [
    '{"type":"null"}',
    '{"stmt":{"sql_id":1}}',
    '{"stmt":{"sql":"","args":[],"named_args":[]}}',
  ])
    expect(parse(`[${Array(20_000).fill(item).join()}]`)).toHaveLength(20_000);
  const text = `\\"${'[{,'.repeat(10_000)}\\`;
  expect(parse(JSON.stringify([text, text]))).toEqual([text, text]);
});

it('encodes as JSON.stringify does, in chunks that do not grow with the response', async () => {
  const rows = new LazyList(Array(20_000).fill('a "b"\n') as string[], (value) => [{ value }]);
  const response = {
    absent: undefined,
    results: [null, { rows, none: new LazyList([], String), cols: [] }, 1.5, {}],
  };
  const chunks: string[] = [];
  for await (const chunk of chunksOf([response])) chunks.push(chunk);
  expect(chunks.join('')).toBe(JSON.stringify(response));
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(chunkLength + 100);
});
