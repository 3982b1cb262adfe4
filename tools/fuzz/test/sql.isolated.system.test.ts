// Random statements find no difference in the current code, and find each bug of the last release when it is reintroduced.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { runFuzz } from '@cluster/fuzz';
import { expect, it } from 'vitest';
import { sqlTarget, sqlTargetWith } from '../src/targets/sql.ts';
import { releasedVersion, type SqlVersion, today } from '../src/targets/sql-version.ts';

const released = await releasedVersion();
if (released === null)
  console.warn('skipped: the history here does not have the release whose faults are put back');

it('replicas stay identical, and values round-trip', async () => {
  const report = await runFuzz([sqlTarget], { inputs: 1000, seed: 2026 });
  expect(report.failures).toEqual([]);
  expect(report.rejected).toBeGreaterThan(50);
});

/** What is found when these parts are those of the last release. */
async function found(
  parts: readonly (keyof SqlVersion)[],
  steps: Parameters<typeof sqlTargetWith>[1],
  inputs: number,
): Promise<string> {
  const old = Object.fromEntries(parts.map((part) => [part, released?.[part]]));
  const target = sqlTargetWith({ ...today, ...old }, steps);
  const { failures } = await runFuzz([target], { inputs, seed: 1, failuresMax: inputs });
  return failures.map(({ problem }) => problem).join('\n');
}

it.skipIf(released === null)('values that change when stored', async () => {
  const problems = await found(['withNumbers', 'sqlite', 'SqlEngine'], { checkValues: 1 }, 150);
  expect(problems).toMatch(/^the text of 4937380689 became string '4937380689.0'$/m);
  expect(problems).toMatch(/^(5e-324|1e-16|1.602176634e-19) became number 0$/m);
  expect(problems).toMatch(/^19\d\d-.*Z became /m);
  expect(problems).toMatch(/^(Map|Set)\(1\) .* became /m);
});

it.skipIf(released === null)('an infinite number that no client can read', async () => {
  expect(await found(['MessageCodec'], { checkValues: 1 }, 100)).toMatch(/Infinity.* were refused: /);
});

it.skipIf(released === null)('writes whose result differs between replicas', async () => {
  const problems = await found(['sqlite'], { refuseWrite: 1 }, 20);
  for (const part of ['percentile', 'USING rtree', 'FROM sqlite_schema', 'VALUES (?1, ?2)'])
    expect(problems).toContain(part);
});

it.skipIf(released === null)(
  'files that grow without bound, or are created by two threads concurrently',
  async () => {
    expect(await found(['SqlEngine', 'Reader'], { readForLong: 1 }, 1)).toMatch(
      /^the write-ahead file keeps \d+ MiB$/,
    );
    expect(await found(['sqlite'], { startFirst: 1 }, 1)).toBe('two threads make a new file together');
  },
);

it.skipIf(released === null)('a write that never terminates', async () => {
  expect(await found(['sqlite'], { noticeEndless: 1 }, 1)).toContain('a write that never ends is accepted');
});

it.skipIf(released === null)('a node-local failure that becomes a result', async () => {
  expect(await found(['SqlEngine', 'Reader'], { runOutOfFiles: 1 }, 1)).toMatch(
    /results of UPDATE large .* differ: .*unable to open database file/,
  );
});

it.skipIf(released === null)(
  'schema changes that empty other tables, or are not recognized in another form',
  async () => {
    const problems = await found(['migrate'], { migrate: 1 }, 40);
    expect(problems).toMatch(/\(rebuild\) changed rows: 3,3,2,2,3 to 3,0,0,0,0/);
    expect(problems).toContain('SQL_MIGRATION_CHANGED');
  },
);

it.skipIf(released === null)(
  'a statement that is garbage-collected while its rows are read, which crashes the process',
  () => {
    const flags = ['--conditions=@cluster/source', '--import', 'tsx'];
    const program = join(import.meta.dirname, 'collected-statement.ts');
    const { signal, stdout } = spawnSync(process.execPath, [...flags, program], { encoding: 'utf8' });
    // A use after free: the allocator may notice it before the kernel does.
    expect([signal, stdout]).toEqual([expect.stringMatching(/^SIG(SEGV|ABRT|BUS)$/), 'reading\n']);
  },
);
