import { mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  savedTraces,
  type TraceToSave,
  writeTrace,
  writeTraceSync,
} from '../../src/node/traces/saved-traces.ts';

let dataDir = '';
beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'saved-traces-'))));
afterEach(() => rmSync(dataDir, { recursive: true }));

describe.each([writeTrace, writeTraceSync])('%o', (write) => {
  const save = async (minute: number, more: Partial<TraceToSave> = {}): Promise<string> =>
    write(dataDir, {
      kind: 'failure',
      atMs: minute * 60_000,
      bootId: String(minute),
      bytes: Uint8Array.of(1),
      ...more,
    });
  const kept = async (): Promise<string> =>
    (await savedTraces(dataDir)).map(({ kind, bootId }) => `${kind} ${bootId}`).join(', ');

  it('keeps the first failure of each recent crash loop, and the latest repeats and signals', async () => {
    for (const start of [0, 1000, 2000, 3000])
      for (let minute = 0; minute <= 100; minute += 5) await save(start + minute);
    for (const minute of [3101, 3102, 3103, 3104]) await save(minute, { kind: 'signal' });
    expect(await kept()).toBe(
      'failure 1000, failure 2000, failure 3000, repeat 3090, repeat 3095, repeat 3100, signal 3102, signal 3103, signal 3104',
    );
  });

  it('keeps a new trace after the clock was set back', async () => {
    for (const minute of [1000, 2000, 3000, 5]) await save(minute);
    expect(await kept()).toBe('failure 5, failure 2000, failure 3000');
  });

  it('keeps one failure trace for each process, which only its owner can read', async () => {
    const path = await save(1);
    expect(await save(2, { bootId: '1', bytes: Uint8Array.of(2) })).toBe(path);
    expect([await kept(), ...readFileSync(path)]).toEqual(['failure 1', 2]);
    expect([path, dirname(path)].map((one) => statSync(one).mode & 0o777)).toEqual([0o600, 0o700]);
  });

  it('writes nothing into the disk reserve', async () => {
    const { blocks, bsize } = statfsSync(dataDir);
    await expect(save(1, { bytes: { length: blocks * bsize } as Uint8Array })).rejects.toThrow(
      'less than 32 MiB',
    );
    expect(readdirSync(dataDir)).toEqual([]);
  });
});

it('saves a crash while a signal is being saved', async () => {
  const trace = { atMs: 0, bootId: '1' };
  const saving = writeTrace(dataDir, { ...trace, kind: 'signal', bytes: Uint8Array.of(1) });
  expect(readdirSync(dataDir)).toEqual([]);
  await new Promise(setImmediate);
  const crash = writeTraceSync(dataDir, { ...trace, kind: 'failure', bytes: Uint8Array.of(2) });
  expect([...readFileSync(await saving), ...readFileSync(crash)]).toEqual([1, 2]);
});
