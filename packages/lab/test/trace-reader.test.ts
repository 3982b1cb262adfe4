import { constants, gunzipSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { nodeInflate } from '../src/node/open-traces.ts';
import { traceOf } from '../src/node/stepper/read-trace.ts';
import { TraceReader } from '../src/trace-reader.ts';
import { toyTrace } from './testing.ts';

const text = toyTrace();
const gzipped = gzipSync(text);

async function read(bytes: Uint8Array): Promise<{ steps: number; notice: string | null }> {
  const reader = new TraceReader('a', nodeInflate);
  const texts = await Array.fromAsync(reader.textOf(new Blob([Buffer.from(bytes)])));
  const records = [...texts, null].flatMap((chunk) => reader.add(chunk));
  return { steps: records.filter(({ kind }) => kind === 'step').length, notice: reader.end() };
}

const stepEnds = Array.from(text.matchAll(/^\{"kind":"step".*$/gm), (match) =>
  Buffer.byteLength(text.slice(0, match.index) + match[0]),
);
/** The steps of the trace that end within its first bytes. */
const stepsWithin = (length: number): number => stepEnds.filter((end) => end <= length).length;
const all = stepsWithin(Infinity);

test('a gzipped trace that is cut at any byte has every complete step', async () => {
  for (let length = 2; length < gzipped.length; length++) {
    const cut = gzipped.subarray(0, length);
    const steps = stepsWithin(gunzipSync(cut, { finishFlush: constants.Z_SYNC_FLUSH }).length);
    const result = await read(cut).catch((error: Error) => ({ steps: 0, notice: error.message }));
    expect([length, result.steps, result.notice?.includes('is truncated')]).toEqual([length, steps, true]);
  }
});

test('so has a plain one, also in the stepper', async () => {
  const bytes = Buffer.from(text);
  const ends = [...text.matchAll(/\n/g)].flatMap(({ index }) => [index - 9, index - 1, index, index + 2]);
  for (const length of ends.filter((end) => end < bytes.length && stepsWithin(end) > 0)) {
    const cut = bytes.subarray(0, length);
    const { steps, notice } = await read(cut);
    expect([steps, traceOf(cut.toString()).length]).toEqual([stepsWithin(length), stepsWithin(length)]);
    expect(notice === null).toBe(text[length] === '\n');
  }
});

test.each([
  ['a wrong checksum', gzipped.with(gzipped.length - 6, (gzipped.at(-6) ?? 0) ^ 1)],
  ['text after its end', Buffer.concat([gzipped, Buffer.from('connection closed')])],
  [
    'an invalid block',
    Buffer.concat([gzipSync(text, { finishFlush: constants.Z_SYNC_FLUSH }), Buffer.alloc(300, 255)]),
  ],
])('a gzipped trace with %s has all steps before that', async (_, bytes) => {
  expect(await read(bytes)).toEqual({
    steps: all,
    notice: `a has corrupt gzip data, so steps may be missing or wrong. Its ${all} complete steps are shown.`,
  });
});

test('several gzip members are one trace', async () => {
  const members = Buffer.concat([gzipSync(text.slice(0, 2000)), gzipSync(text.slice(2000))]);
  expect(await read(members)).toEqual({ steps: all, notice: null });
});

test('corrupt lines in the middle are skipped and counted', async () => {
  const corrupt = text.replaceAll(/^\{"kind":"step","seq":[45],.*$/gm, '\0\0{"kind');
  const line = corrupt.split('\n').indexOf('\0\0{"kind') + 1;
  const notice = `has 2 invalid records, the first at line ${line}. Its ${all - 2} complete steps are shown.`;
  expect(await read(Buffer.from(corrupt))).toEqual({ steps: all - 2, notice: `a ${notice}` });
  const cursor = traceOf(corrupt);
  expect([cursor.notice, cursor.positionOf(3)]).toEqual([`the trace ${notice}`, `6 of ${all}`]);
});

test('a large file in memory is read in chunks, which may end within a character', async () => {
  const large = `${text}${'€'.repeat(2 ** 19)}`;
  const chunks = await Array.fromAsync(new TraceReader('a').textOf(new Blob([large])));
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThanOrEqual(2 ** 18);
  expect(chunks.join('') === large).toBe(true);
});
