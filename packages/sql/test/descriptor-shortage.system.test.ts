import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it.runIf(process.platform === 'linux')(
  'without file descriptors, a start names the limit and the need, and a replica pauses and resumes',
  () => {
    const dir = mkdtempSync(join(tmpdir(), 'sql-descriptors-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const flags = ['--import', import.meta.resolve('tsx'), '--conditions=@cluster/source'];
    const program = join(import.meta.dirname, 'support/few-descriptors-program.ts');
    const limited = ['-c', 'ulimit -n 400 && exec "$@"', 'sh', process.execPath];
    const { status, stdout, stderr } = spawnSync('sh', [...limited, ...flags, program, dir]);
    expect({ status, stderr: String(stderr) }).toMatchObject({ status: 0 });
    const { start, ...steps } = JSON.parse(String(stdout)) as { start: string[] };

    const need = /limit of 400 open files .* all 10 shards needs about 220 file descriptors .*ulimit -n/;
    expect(start.at(-1)).toMatch(need);
    for (const error of start) expect(error).toMatch(/limit of 400 open files.*ulimit -n/);
    const paused: unknown = expect.stringMatching(new RegExp(`^DISK_TOO_MANY_FILES: .*${need.source}`));
    const resumed = { paused, last: null, rows: [[2]] };
    expect(steps).toEqual({
      '.installing-checksums': resumed,
      '.installing': resumed,
      'data.db-checksums': resumed,
      'data.db': resumed,
      move: resumed,
    });
  },
);
