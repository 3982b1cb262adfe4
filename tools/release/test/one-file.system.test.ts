// The recipe of the guide "Deploy a cluster" for bundles, on the sources.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const guide = readFileSync(join(root, 'docs/guides/deploy.md'), 'utf8');
const folder = mkdtempSync(join(tmpdir(), 'one-file-'));
afterAll(() => rmSync(folder, { recursive: true }));

const program = `
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
(async () => {
  const manager = await ClusterNetworkManager.create({ database: sqlite({ dir: process.argv[2] }) });
  await manager.start();
  console.log(JSON.stringify((await manager.query('SELECT 6 * 7')).rows));
  await manager.stop();
})();
`;

beforeAll(() => {
  mkdirSync(join(folder, 'node_modules'));
  for (const [name, owner] of [
    ['@cluster', 'cli'],
    ['@photostructure', 'sql'],
  ] as const)
    symlinkSync(join(root, 'packages', owner, 'node_modules', name), join(folder, 'node_modules', name));
  writeFileSync(join(folder, 'app.js'), program);
});

const [, recipe = ''] = /```sh\nesbuild ([\s\S]*?)```/.exec(guide) ?? [];
const cjs = [...guide.matchAll(/`"(--define:[^"]+)" "(--banner:[^"]+)"`/g)].flatMap(([, ...args]) => args);
const words = [...recipe.replaceAll('\\\n', ' ').matchAll(/"([^"]+)"|(\S+)/g)].map(
  ([, quoted, plain = '']) => quoted ?? plain,
);

it.each([
  ['esm', words],
  ['cjs', [...words.filter((word) => !/^--(format|banner)/.test(word)), '--format=cjs', ...cjs]],
])('a program in one file runs as %s', (format, args) => {
  const out = join(folder, format);
  const data = mkdtempSync(join(tmpdir(), 'one-file-'));
  try {
    execFileSync(
      join(root, 'tools/release/node_modules/.bin/esbuild'),
      [...args.map((arg) => arg.replace('--outdir=out', `--outdir=${out}`)), '--conditions=@cluster/source'],
      { cwd: folder, stdio: 'pipe' },
    );
    writeFileSync(
      join(out, 'package.json'),
      JSON.stringify({ type: format === 'esm' ? 'module' : 'commonjs' }),
    );
    const env = { ...process.env, XDG_CACHE_HOME: data };
    expect(
      execFileSync(process.execPath, ['app.js', join(data, 'sql')], { cwd: out, env, encoding: 'utf8' }),
    ).toBe('[[42]]\n');
  } finally {
    rmSync(data, { recursive: true });
  }
});
