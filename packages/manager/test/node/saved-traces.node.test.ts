import { mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { savedTraces, type TraceToSave, writeTrace } from '../../src/node/traces/saved-traces.ts';

let dataDir = '';
beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'saved-traces-'))));
afterEach(() => rmSync(dataDir, { recursive: true }));

const save = (minute: number, more: Partial<TraceToSave> = {}): string =>
  writeTrace(dataDir, {
    kind: 'failure',
    atMs: minute * 60_000,
    bootId: String(minute),
    bytes: Uint8Array.of(1),
    ...more,
  });
const kept = (): string =>
  savedTraces(dataDir)
    .map(({ kind, bootId }) => `${kind} ${bootId}`)
    .join(', ');

it('keeps the first failure of each recent crash loop, and the latest repeats and signals', () => {
  for (const start of [0, 1000, 2000, 3000])
    for (let minute = 0; minute <= 100; minute += 5) save(start + minute);
  for (const minute of [3101, 3102, 3103, 3104]) save(minute, { kind: 'signal' });
  expect(kept()).toBe(
    'failure 1000, failure 2000, failure 3000, repeat 3090, repeat 3095, repeat 3100, signal 3102, signal 3103, signal 3104',
  );
});

it('keeps a new trace after the clock was set back', () => {
  for (const minute of [1000, 2000, 3000, 5]) save(minute);
  expect(kept()).toBe('failure 5, failure 2000, failure 3000');
});

it('keeps one failure trace for each process, which only its owner can read', () => {
  const path = save(1);
  expect(save(2, { bootId: '1', bytes: Uint8Array.of(2) })).toBe(path);
  expect([kept(), ...readFileSync(path)]).toEqual(['failure 1', 2]);
  expect([path, dirname(path)].map((one) => statSync(one).mode & 0o777)).toEqual([0o600, 0o700]);
});

it('writes nothing into the disk reserve', () => {
  const { blocks, bsize } = statfsSync(dataDir);
  expect(() => save(1, { bytes: { length: blocks * bsize } as Uint8Array })).toThrow('less than 32 MiB');
  expect(readdirSync(dataDir)).toEqual([]);
});
