import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { bundle } from '@cluster/programs';
import { Workplace } from '../src/process/workplace.ts';

it('a transport keeps a small process below the heap size at which large messages cost twice as much', async () => {
  const said = await Workplace.use(async ({ folder }) => {
    const program = fileURLToPath(new URL('heap-program.ts', import.meta.url));
    const programs = await bundle({ programs: { program }, outdir: folder });
    return Array.from({ length: 6 }, () =>
      execFileSync(process.execPath, ['--expose-gc', programs.program], { encoding: 'utf8' }).split(' '),
    );
  });
  for (const [code] of said) expect(code).toBe('TRANSPORT_CERTIFICATE_UNREADABLE');
  // The same program takes 0.2 MiB more in one process of eight, so the least of six says what it needs.
  const bytes = Math.min(...said.map(([, taken]) => Number(taken)));
  // Above 8 MiB, V8 runs major GCs for large buffers (docs/decisions/0018-buffer-reuse.md). Node itself takes 3 MiB, and compiled
  // code and a program another 1.5, which leaves 3.5.
  expect(bytes / 1024 / 1024).toBeLessThan(3.5);
});
