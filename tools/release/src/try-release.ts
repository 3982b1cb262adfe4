/**
 * Tries a release as a new user would: an empty directory, an empty home, the commands of the READMEs, and the supported Node
 * versions.
 */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { transform } from 'esbuild';
import type { Release } from './release.ts';
import { run } from './run.ts';

export interface TryOptions {
  readonly root: string;
  readonly release: Release;
  readonly print?: (line: string) => void;
}

const nodeVersions = ['20', '22', '24', '26'];

/** Yarn 1 refuses every package whose `engines` exclude this Node. */
const yarn = 'npx --yes yarn@1.22.22 add --registry "$(npm config get registry)"';

/** What the examples of the SQL manual import beside our packages. */
const sqlClients = 'drizzle-orm @libsql/client';

/** @throws Error with the output of the first failing program. */
export async function tryRelease({ root, release, print = () => {} }: TryOptions): Promise<void> {
  const work = mkdtempSync(join(tmpdir(), 'cluster-try-'));
  const home = join(work, 'home');
  const env = { HOME: home, XDG_CACHE_HOME: join(home, 'cache') };
  /** A project beside the clone, with what the command installs. */
  const install = async (name: string, command: string): Promise<string> => {
    const folder = join(work, name);
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }\n');
    await run('bash', ['-c', command], folder, env);
    return folder;
  };
  /** Each has its data to itself. */
  const runExample = (node: string, file: string) => run(node, [file], mkdtempSync(join(work, 'run-')), env);
  try {
    mkdirSync(home);
    mkdirSync(join(work, 'cluster'));
    symlinkSync(dirname(release.whole), join(work, 'cluster/release'));
    const withPnpm = pnpmCommand(root);
    const installers = {
      npm: 'npm install --engine-strict',
      pnpm: `${withPnpm} --config.engine-strict`,
      yarn,
    };
    for (const [manager, command] of Object.entries(installers)) {
      const project = await install(`whole-${manager}`, `${command} ../cluster/release/*.tgz`);
      cpSync(join(root, 'tools/release/try'), project, { recursive: true });
      print(`${manager}: ${(await run(process.execPath, ['sql-cluster.mjs'], project, env)).trim()}`);
    }
    const whole = join(work, 'whole-npm');
    const single = await install('single', `npm install ../cluster/release/single/*.tgz ${sqlClients}`);
    const examples = await writeExamples(root, single, [['root', 'README.md'], ...pagesOf(root)]);
    for (const page of pagesOf(root)) {
      const [name, path] = page;
      const command = /^npm install .*$/m.exec(readFileSync(join(root, path), 'utf8'))?.[0];
      if (command === undefined) throw new Error(`${path} does not say how to install the package.`);
      for (const [manager, typed] of [
        ['npm', command],
        ['pnpm', command.replace('npm install', withPnpm)],
      ] as const) {
        const folder = await install(`${name}-${manager}`, name === 'sql' ? `${typed} ${sqlClients}` : typed);
        for (const example of await writeExamples(root, folder, [page], single))
          await runExample(process.execPath, example);
      }
      print(`${name}: installed by npm and pnpm, and its examples run`);
    }
    for (const version of nodeVersions) {
      const engine = `node-${process.platform}-${process.arch}`;
      const installed = await install(`node-${version}`, `npm install ${engine}@${version}`);
      const node = join(installed, 'node_modules', engine, 'bin/node');
      const folder = join(whole, `try-${version}`);
      cpSync(join(root, 'tools/release/try'), folder, { recursive: true });
      print((await run(node, ['sql-cluster.mjs'], folder, env)).trim());
      const operator = join(single, `try-${version}`);
      mkdirSync(operator);
      print((await run(node, [join(root, 'tools/release/try/command.mjs')], operator, env)).trim());
      for (const project of [whole, single]) {
        const world = join(root, 'tools/worlds/examples/locks.ts');
        print((await run(node, [join(root, 'tools/release/try/sim.mjs'), world], project, env)).trim());
      }
      for (const example of examples) await runExample(node, example);
      print(`node ${version}: ${examples.length} examples of the READMEs run`);
    }
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** A balancer with two servers, for the examples that go on from the first. */
const givenBalancer = `
    import { Balancer } from '@cluster/balancer';
    import { systemClock } from '@cluster/core/node';
    const balancer = new Balancer({}, { clock: systemClock, seed: 1 });
    balancer.setEndpoints([{ nodeId: 'a' }, { nodeId: 'b' }]);
    const route = balancer.pick();
    const another = balancer.pick({ exclude: [route.nodeId] });
    Object.assign(globalThis, { balancer, route, another, ask: async (nodeId) => nodeId });`;

/** What an example expects the reader to supply, by its page and its position there. */
const given: Readonly<Record<string, string>> = {
  'balancer-1': givenBalancer,
  'transport-0': `
    import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
    const authority = await createAuthority();
    const issue = (nodeId) => issueNodeCertificate(authority, { clusterName: 'prod', nodeId });
    Object.assign(globalThis, { addresses: new Map(), tls: { n1: await issue('n1'), n2: await issue('n2') } });`,
  'transport-1': `
    import './transport-0-given.mjs';
    import { writeFileSync } from 'node:fs';
    import { startTransport } from '@cluster/transport/node';
    const base = { clusterName: 'prod', bind: { host: '127.0.0.1', port: 0 } };
    const directory = { lookup: (id) => addresses.get(id) };
    const n1 = await startTransport({ ...base, nodeId: 'n1', tls: tls.n1 }, { directory });
    const n2 = await startTransport({ ...base, nodeId: 'n2', tls: tls.n2 }, { directory });
    addresses.set('n2', n2.local);
    writeFileSync('report', 'all is well');
    Object.assign(globalThis, { n1, n2, file: 'report', folder: '.' });
    // The example ends with this line, and leaves both nodes running.
    console.log = (line) => process.exit(line === 'stored' ? 0 : 1);`,
  'transport-2': `Object.assign(globalThis, { base: { clusterName: 'prod' } });`,
};

/** A name, and the path of the README. */
type Page = readonly [string, string];

const pagesOf = (root: string): readonly Page[] =>
  readdirSync(join(root, 'packages')).map((name) => [name, `packages/${name}/README.md`]);

/** What the README says to type in place of `npm install`. */
function pnpmCommand(root: string): string {
  const [, flags] = /`pnpm (add .*?)`/s.exec(readFileSync(join(root, 'README.md'), 'utf8')) ?? [];
  if (flags === undefined) throw new Error('README.md does not say how to install with pnpm.');
  const { packageManager } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    packageManager: string;
  };
  return `npx --yes ${packageManager} ${flags}`;
}

/**
 * The examples of each README, as programs.
 * @param project where they run.
 * @param all a project with all packages, for what an example takes from its reader.
 */
async function writeExamples(
  root: string,
  project: string,
  pages: readonly Page[],
  all = project,
): Promise<readonly string[]> {
  const folder = join(project, 'examples');
  mkdirSync(folder);
  const files: string[] = [];
  const certificates = createRequire(join(all, 'package.json')).resolve('@cluster/manager/certificates');
  for (const [page, path] of pages) {
    const examples = [...readFileSync(join(root, path), 'utf8').matchAll(/```ts\n([\s\S]*?)```/g)];
    if (examples.length === 0) throw new Error(`${path} has no example.`);
    for (const [i, [, text = '']] of examples.entries()) {
      const name = `${page}-${i}`;
      // The placeholder hosts in the examples do not exist.
      const code = text.replaceAll(/'(?:10\.0\.0\.\d|db\.internal):(\d+)'/g, "'127.0.0.1:$1'");
      const setUp = given[name]?.replace('@cluster/manager/certificates', certificates);
      const program = await transform(code, { loader: 'ts', format: 'esm', target: 'node20' });
      if (setUp !== undefined) writeFileSync(join(folder, `${name}-given.mjs`), setUp);
      const first = setUp === undefined ? '' : `import './${name}-given.mjs';\n`;
      writeFileSync(join(folder, `${name}.mjs`), `${first}${program.code}`);
      files.push(join(folder, `${name}.mjs`));
    }
  }
  return files;
}
