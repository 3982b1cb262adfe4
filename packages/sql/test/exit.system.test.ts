import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const dir = mkdtempSync(join(tmpdir(), 'sql-exit-'));
afterAll(() => rmSync(dir, { recursive: true }));
const program = join(import.meta.dirname, 'support/exiting-program.ts');

// Each run also opens what the previous one has left.
it.each([
  ['process.exit()', 'exit', 7],
  ['process.exit() during stop()', 'stopping', 7],
  ['process.exit() after stop()', 'stop', 7],
  ['an uncaught exception', 'throw', 1],
])('keeps the exit code of %s while statements run', (_, ending, code) => {
  const flags = ['--import', import.meta.resolve('tsx'), '--conditions=@cluster/source'];
  const { status, signal, stderr } = spawnSync(process.execPath, [...flags, program, dir, ending]);
  expect(String(stderr)).not.toContain('Napi::Error');
  expect({ status, signal }).toEqual({ status: code, signal: null });
});
