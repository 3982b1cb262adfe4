// The recipe of the guide "Deploy a cluster" for bundles, and what it says about stack traces, on the packed packages.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { installPacked, packTimeoutMs, type Project, root } from './testing.ts';

const guide = readFileSync(join(root, 'docs/guides/deploy.md'), 'utf8');
const packages = 'core swim transport raft balancer health leases sessions transactions manager sql';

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

let project: Project;
beforeAll(async () => {
  project = await installPacked(packages.split(' '));
  writeFileSync(join(project.directory, 'app.js'), program);
}, packTimeoutMs);
afterAll(() => project.remove());

const [, recipe = ''] = /```sh\nesbuild ([\s\S]*?)```/.exec(guide) ?? [];
const cjs = [...guide.matchAll(/`"(--define:[^"]+)" "(--banner:[^"]+)"`/g)].flatMap(([, ...args]) => args);
const words = [...recipe.replaceAll('\\\n', ' ').matchAll(/"([^"]+)"|(\S+)/g)].map(
  ([, quoted, plain = '']) => quoted ?? plain,
);
const flags = {
  module: words,
  commonjs: [...words.filter((word) => !/^--(format|banner)/.test(word)), '--format=cjs', ...cjs],
};

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'one-file-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** @returns what the bundle prints. */
function bundleAndRun(type: keyof typeof flags, out: string): string {
  execFileSync(
    join(root, 'tools/e2e/node_modules/.bin/esbuild'),
    flags[type].map((arg) => arg.replace('--outdir=out', `--outdir=${out}`)),
    { cwd: project.directory, stdio: 'pipe' },
  );
  writeFileSync(join(out, 'package.json'), JSON.stringify({ type }));
  const data = temporaryDirectory();
  const env = { ...process.env, NODE_PATH: '', XDG_CACHE_HOME: data };
  return execFileSync(process.execPath, ['app.js', join(data, 'sql')], { cwd: out, env, encoding: 'utf8' });
}

it('the SQLite binding is not a dependency, because it has an install script', () => {
  expect(existsSync(join(project.directory, 'node_modules/@photostructure'))).toBe(false);
});

it.each(['module', 'commonjs'] as const)('a program in one file runs in its project as %s', (type) => {
  expect(bundleAndRun(type, join(project.directory, type))).toBe('[[42]]\n');
});

it('the bundle also runs elsewhere, with the binding as its only dependency', () => {
  const out = temporaryDirectory();
  mkdirSync(join(out, 'node_modules'));
  symlinkSync(
    join(root, 'packages/sql/node_modules/@photostructure'),
    join(out, 'node_modules/@photostructure'),
  );
  expect(bundleAndRun('module', out)).toBe('[[42]]\n');
});

describe('the installed code', () => {
  const installed = (path: string): string => join(project.directory, 'node_modules/@cluster', path);

  /** What Node prints for an uncaught error of the manager. */
  function uncaught(...flags: readonly string[]): string {
    const failing = `import { ClusterNetworkManager } from '@cluster/manager/node';
      await ClusterNetworkManager.create({ stopTimeoutMs: 'soon' });`;
    const args = [...flags, '--input-type=module', '-e', failing];
    const env = { ...process.env, NODE_OPTIONS: '' };
    return spawnSync(process.execPath, args, { cwd: project.directory, env, encoding: 'utf8' }).stderr;
  }

  it('prints one readable line for an uncaught error, and frames with the names of the source', () => {
    const printed = uncaught();
    expect(printed.split('\n')[1]).toMatch(/^\t+(return|throw) new \w+\(.{0,60}$/);
    expect(printed).toMatch(
      /at (async )?ClusterNetworkManager\.create \(\S+manager\/dist\/shared\/node\/create\.js:/,
    );
  });

  it('has source maps that lead to the line in src', () => {
    const frame = /\.create \(\S+@cluster\/(manager\/src\/node\/create\.ts):(\d+):/;
    const [, path = '', line] = frame.exec(uncaught('--enable-source-maps')) ?? [];
    expect(readFileSync(installed(path), 'utf8').split('\n')[Number(line) - 1]).toContain('checkedSettings(');
  });

  it('is in files without a hash in their name, and without what would waste heap', () => {
    const files = readdirSync(installed('.'), { recursive: true, encoding: 'utf8' }).filter((path) =>
      path.endsWith('.js'),
    );
    // A trailing digit would mean that two chunks have one name, and that the bundler has numbered them.
    expect(files.filter((path) => !/^[a-z/.-]+\.js$/.test(path))).toEqual([]);
    const containing = (pattern: RegExp): readonly string[] =>
      files.filter((path) => pattern.test(readFileSync(installed(path), 'utf8')));
    expect(containing(/[\u0100-\uFFFF]/)).toEqual([]);
    expect(containing(/zod\/v4\/locales\/(?!en\.)/)).toEqual([]);
  });
});
