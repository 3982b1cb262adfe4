import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { encodeTrace } from '@cluster/core';
import { openRun } from '@cluster/worlds/lab';
import { expect, test } from 'vitest';
import { bytesMax, readTrace, readTraceFile } from '../src/page/run/read-trace.ts';

/** Three nodes of a released version elect a leader. */
const firstFormat = '../../../packages/lab/test/format-1.jsonl';

const run = openRun({ world: 'raft', seed: 1, nodes: 3 });
run.advance({ untilMs: 1500 });
const text = encodeTrace([run.header, ...run.records]);

test('a trace opens with all of its steps', () => {
  const { log, spec } = readTrace('a.cltrace', text);
  expect(log.length).toBe(run.records.filter(({ kind }) => kind === 'step').length);
  expect(log.nodes).toEqual(['n1', 'n2', 'n3']);
  expect(spec).toEqual(run.spec);
});

test.each([
  ['a file', text],
  ['a packed file', gzipSync(text)],
])('%s gives the same run', async (_, content) => {
  const { log } = await readTraceFile(new File([content], 'a.cltrace'));
  const whole = readTrace('a.cltrace', text).log;
  expect([log.steps, log.messages]).toEqual([whole.steps, whole.messages]);
});

test.each([
  ['a file', text.slice(0, -2000)],
  ['a packed file', gzipSync(text).subarray(0, -2000)],
])('%s that is truncated opens up to the truncation', async (_, content) => {
  const cut = await readTraceFile(new File([content], 'a.cltrace'));
  expect(cut.notice).toBe(`a.cltrace is truncated. Its ${cut.log.length} complete steps are shown.`);
  const { steps } = readTrace('a.cltrace', text).log;
  expect(cut.log.length).toBeGreaterThan(steps.length / 3);
  expect(cut.log.steps).toEqual(steps.slice(0, cut.log.length));
});

test('a trace in the first format version opens, with machine states and causal links', () => {
  const { log, moments } = readTrace('a', readFileSync(join(import.meta.dirname, firstFormat), 'utf8'));
  expect(log.nodes).toEqual(['n2', 'n3', 'n5']);
  const vote = log.steps.findIndex(({ seq }) => seq === 38);
  const { machines } = moments.after(vote).nodes.get('n3') ?? {};
  expect([...(machines?.values() ?? [])].map(({ state }) => state)).toContain('candidate');
  // The response of n2, for which the trace has no message record.
  expect(log.steps[log.causeOf(vote)]).toMatchObject({ node: 'n2', seq: 36 });
  expect(log.messageOf(vote)).toMatchObject({ from: 'n2', to: 'n3', about: 'voteResponse' });
});

test('byte arrays are read as their length, and lookalike values are unchanged', () => {
  const input = {
    type: 'IN',
    bytes: [0, 1, 2, 3].map((n) => new Uint8Array(n)),
    text: '{"$bytes":"AA=="}',
    big: 1n,
  };
  const step = {
    kind: 'step',
    seq: 1,
    t: 0,
    node: 'a',
    core: 'c',
    cause: null,
    machines: [],
    effects: [],
  } as const;
  const { log } = readTrace('a', `${text.split('\n')[0]}\n${encodeTrace([{ ...step, input }])}`);
  expect(log.steps[0]?.input).toEqual({ ...input, bytes: [0, 1, 2, 3].map((n) => `${n} bytes`) });
});

const lines = text.split('\n');

test('a corrupt line is skipped, and the steps after it are shown', () => {
  const at = lines.findIndex((line, index) => index > 100 && line.startsWith('{"kind":"step"'));
  const { log, notice } = readTrace('a.cltrace', lines.with(at, '{"kind":"step"}').join('\n'));
  const { seq } = JSON.parse(lines[at] ?? '') as { seq: number };
  expect(log.steps).toEqual(readTrace('a.cltrace', text).log.steps.filter((step) => step.seq !== seq));
  expect(notice).toContain(`a.cltrace has an invalid record at line ${at + 1}.`);
});

test.each([
  ['a file of something else', 'hello\nworld\n', 'not a valid trace'],
  ['an empty file', '', 'it is empty'],
  ['a header and nothing behind it', `${lines[0]}\n`, 'it contains no steps'],
  ['a header and a corrupt line', `${lines[0]}\n{"kind":"step"}\n`, 'at line 2'],
  ['a file of a newer version', text.replace('"version":2', '"version":3'), 'a newer version wrote it'],
])('%s is refused with the reason', (_, given, why) => {
  expect(() => readTrace('a.cltrace', given)).toThrow(why);
});

test('a file that is too large is refused before it is read', async () => {
  const file = { name: 'a.cltrace', size: bytesMax + 1 } as File;
  await expect(readTraceFile(file)).rejects.toThrow('cluster-lab step');
});
