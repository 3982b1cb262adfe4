/** Runs the example of the testing guide, and a test of every package, under real Jest against the packed packages. */
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transform } from 'esbuild';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

const packages = 'balancer core health leases manager raft sessions sql swim transactions transport'.split(
  ' ',
);

beforeAll(async () => {
  await packedRelease();
}, packTimeoutMs);

it('passes under Jest, which reports no open handles', async () => {
  const guide = readFileSync(join(root, 'docs/guides/test-your-service.md'), 'utf8');
  const [, example = ''] = /```ts\n(.*?)```/s.exec(guide) ?? [];
  const [, nodeOptions, flags = ''] = /^NODE_OPTIONS=(\S+) npx jest (.*)$/m.exec(guide) ?? [];
  const project = await installPacked(packages, ['jest', '@jest/globals']);
  onTestFinished(() => project.remove());
  const { directory } = project;
  // The hook's own timeout would override `--testTimeout`, and fail on a busy machine. So would the query timeout.
  const source = example
    .replace("'vitest'", "'@jest/globals'")
    .replace('}, 30_000);', '});')
    .replace('join, database }', 'join, database, queryTimeoutMs: 100_000 }');
  const { code } = await transform(source, { loader: 'ts' });
  writeFileSync(join(directory, 'guide.test.js'), code);
  cpSync(join(import.meta.dirname, 'jest/packages.cjs'), join(directory, 'packages.test.cjs'));
  const jest = [join(directory, 'node_modules/jest/bin/jest.js'), ...flags.split(' '), '--json'];
  const settings = ['--testTimeout=120000', `--cacheDirectory=${join(directory, '.cache')}`];
  const env = {
    ...process.env,
    NODE_OPTIONS: nodeOptions,
    NODE_PATH: '',
    XDG_CACHE_HOME: join(directory, '.cache'),
  };
  const { stdout } = await promisify(execFile)(process.execPath, [...jest, ...settings], {
    cwd: directory,
    env,
  });
  expect(flags).toContain('--detectOpenHandles');
  expect(JSON.parse(stdout)).toMatchObject({ success: true, numPassedTests: 4, openHandles: [] });
});
