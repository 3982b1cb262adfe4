// The README's programs and a three-node cluster, from the packed packages.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run, readManifest } from '@cluster/release';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { expectedLines, installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

const node = process.execPath;
const programs = [...readFileSync(join(root, 'README.md'), 'utf8').matchAll(/```ts\n(.*?)```/gs)].map(
  ([, code = '']) => code,
);
const packages = 'core swim transport raft balancer health leases sessions transactions manager sql'.split(
  ' ',
);

describe('the packed packages', () => {
  beforeAll(async () => {
    await packedRelease();
  }, packTimeoutMs);

  it("runs the README's programs as example.mjs", async () => {
    const project = await installPacked(packages);
    onTestFinished(() => project.remove());
    const { directory } = project;
    expect(programs).toHaveLength(3);
    for (const code of programs) {
      writeFileSync(join(directory, 'example.mjs'), code);
      const cwd = mkdtempSync(join(directory, 'run-'));
      const printed = await run(node, ['../example.mjs'], cwd, { XDG_CACHE_HOME: directory });
      expect(printed.split('\n').slice(0, -1)).toEqual(expectedLines(code));
    }
  });

  it('runs three SQL processes through a kill of their leader', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'packed-programs-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    const installed = join(directory, 'node_modules/@cluster/manager');
    mkdirSync(installed, { recursive: true });
    await run('tar', ['-xzf', (await packedRelease()).whole, '--strip-components=1'], installed);
    // The root manifest has the dependencies of the all-in-one package.
    symlinkSync(join(root, 'node_modules'), join(installed, 'node_modules'));
    expect(readManifest(installed).name).toBe('@cluster/manager');
    cpSync(join(root, 'tools/release/try'), directory, { recursive: true });
    const printed = await run(node, ['sql-cluster.mjs'], directory, { XDG_CACHE_HOME: directory });
    expect(printed).toContain((await run(node, ['--version'], root)).trim());
  });
});
