/** Measures the CPU time of each test file for the table of costs. A process runs one file at a time. */
import { existsSync, readFileSync } from 'node:fs';
import { afterAll, beforeEach } from 'vitest';

const ticksPerSecond = 100;

/** Of this process and, on Linux, of the child processes that it has waited for. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const stat = existsSync('/proc/self/stat') ? readFileSync('/proc/self/stat', 'utf8') : '';
  // proc(5): cutime and cstime are fields 16 and 17, and the command name is field 2.
  const [cutime = 0, cstime = 0] = stat
    .slice(stat.lastIndexOf(') ') + 2)
    .split(' ')
    .slice(13, 15)
    .map(Number);
  return (user + system) / 1e6 + (cutime + cstime) / ticksPerSecond;
}

const atStart = cpuSeconds();

beforeEach(({ task, onTestFinished }) => {
  const before = cpuSeconds();
  onTestFinished(() => void Object.assign(task.meta, { cpuSeconds: cpuSeconds() - before }));
});

// oxlint-disable-next-line no-empty-pattern -- vitest requires the first parameter to be a pattern
afterAll(({}, file) => void Object.assign(file.meta, { cpuSeconds: cpuSeconds() - atStart }));
