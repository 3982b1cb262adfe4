import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { toolPath } from '../src/subprocess.ts';
import { nightlyTests, suiteVariable } from '../src/suites.ts';
import { workspaceRoot } from '../src/workspace.ts';

async function filesOf(suite: string): Promise<readonly string[]> {
  const root = workspaceRoot();
  const { stdout } = await promisify(execFile)(toolPath(root, 'vitest'), ['list', '--filesOnly'], {
    cwd: root,
    env: { ...process.env, [suiteVariable]: suite },
  });
  return stdout.match(/\S+\.test\.ts/g) ?? [];
}

it('the regular suite lacks exactly the nightly tests, and each of those exists', async () => {
  const [all, regular] = await Promise.all([filesOf('all'), filesOf('regular')]);
  expect(all.filter((file) => !regular.includes(file)).toSorted()).toEqual(nightlyTests.toSorted());
});
