/** The machines on the oldest and the newest xstate of the supported range, and on the one that the workspace uses. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { workspaceRoot } from '@cluster/check';
import { build } from 'esbuild';
import { expect, test } from 'vitest';
import type { Report } from './xstate-check.ts';

const packages = join(workspaceRoot(), 'packages');
const files = readdirSync(packages)
  .map((name) => join(packages, name, 'src/machines.ts'))
  .filter(existsSync);
const program = `
  import { check } from './xstate-check.ts';
  ${files.map((file, index) => `import * as machines${index} from ${JSON.stringify(file)};`).join('\n')}
  const exported = [${files.map((_, index) => `machines${index}`).join()}].flatMap(Object.values);
  console.log(JSON.stringify(check([...new Set(exported)].filter((one) => one?.resolveState))));`;

async function checkWith(xstate: string): Promise<Report> {
  const { outputFiles } = await build({
    stdin: { contents: program, resolveDir: import.meta.dirname },
    absWorkingDir: import.meta.dirname,
    alias: { xstate },
    conditions: ['@cluster/source'],
    bundle: true,
    format: 'esm',
    write: false,
    external: ['node:*'],
    target: 'node26',
  });
  const input = outputFiles[0]?.text ?? '';
  expect(input).toContain(`xstate@${versionOf(xstate)}/`);
  const args = ['--input-type=module', '--max-old-space-size=512'];
  return JSON.parse(execFileSync(process.execPath, args, { input, encoding: 'utf8' })) as Report;
}

const versionOf = (name: string): string =>
  (createRequire(import.meta.url)(`${name}/package.json`) as { version: string }).version;

test(
  'every exported machine works in createActor and xstate/graph, and simulations are identical, on each version',
  { timeout: 300_000 },
  async () => {
    const current = await checkWith('xstate');
    expect(current.problems).toEqual([]);
    expect(current.replayed).toEqual(
      expect.arrayContaining(['raft.role', 'swim.member', 'transport.connection']),
    );
    for (const xstate of ['xstate-oldest', 'xstate-newest'])
      expect({ xstate, ...(await checkWith(xstate)) }).toEqual({ xstate, ...current });
  },
);
