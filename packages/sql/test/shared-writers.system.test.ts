// Shards on real shared threads, in a process of their own. A write blocks for as long as the program holds the write lock of its file.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const dir = mkdtempSync(join(tmpdir(), 'sql-shared-writers-'));
afterAll(() => rmSync(dir, { recursive: true }));

function run(part: string): unknown {
  const flags = ['--import', import.meta.resolve('tsx'), '--conditions=@cluster/source'];
  const program = join(import.meta.dirname, 'support/shared-writers-program.ts');
  const { status, signal, stdout, stderr } = spawnSync(process.execPath, [...flags, program, dir, part]);
  return { ending: signal ?? status, lines: String(stdout).trim().split('\n'), stderr: String(stderr) };
}

it('shards pass a blocked write, survive a kill and the crash of a thread, and let the process end', () => {
  expect(run('blocked')).toMatchObject({
    ending: 'SIGKILL',
    lines: ['beside the blocked write: 2, 2, 1', 'after it: 2, 3, 3, 2'],
  });
  expect(run('crash')).toMatchObject({
    ending: 0,
    lines: ['restarted: 2, 3, 3, 2', 'a: SQL_DATABASE_FAILED', 'beside the crash: 5, 4, 3', 'unverified: 0'],
  });
});
