/** Installs a program of `docs/examples/postgres` with the packed packages. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { HealthReport } from '@cluster/manager';
import { stopProcess } from '@cluster/programs';
import { run } from '@cluster/release';
import { onTestFinished } from 'vitest';
import { installPacked, root } from './testing.ts';

export interface Program {
  readonly child: ChildProcessByStdio<null, Readable, Readable>;
  /** After an early exit, the error output stands in for it. */
  readonly firstLine: Promise<string>;
}

/**
 * Installs and compiles an example.
 * @param driver a program of this directory that runs instead. It imports the example's participant from `./participant.js`.
 * @returns a function that starts it.
 */
export async function install(name: string, driver?: string): Promise<(...args: string[]) => Program> {
  const source = join(root, 'docs/examples/postgres', name);
  const [, ours = '', others = ''] =
    /cluster-\{([\w,]+)\}-\*\.tgz (.*)$/m.exec(readFileSync(source, 'utf8')) ?? [];
  const project = await installPacked(ours.split(','), [...others.split(' '), '@types/node']);
  onTestFinished(() => project.remove());
  const inProject = (file: string) => join(project.directory, file);
  cpSync(source, inProject(name));
  const options = '--strict --skipLibCheck --module nodenext --target es2023 --lib esnext --types node';
  await run(join(root, 'node_modules/.bin/tsc'), [...options.split(' '), name], project.directory);
  const compiled = name.replace(/ts$/, 'js');
  if (driver !== undefined) {
    const [definitions] = readFileSync(inProject(compiled), 'utf8').split(/^.*process\.argv/m);
    writeFileSync(inProject('participant.js'), `${definitions}export { postgres };\n`);
    cpSync(join(import.meta.dirname, driver), inProject(driver));
  }
  const env = { ...process.env, NODE_OPTIONS: '', XDG_CACHE_HOME: inProject('.cache') };
  return (...args) => {
    const child = spawn(process.execPath, [driver ?? compiled, ...args], {
      cwd: project.directory,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    onTestFinished(() => stopProcess(child, 'SIGKILL'));
    const firstLine = Promise.race([
      once(child.stdout, 'data').then(([bytes]) => String(bytes).trim()),
      text(child.stderr),
    ]);
    return { child, firstLine };
  };
}

/** A participant, its SQL statement, and the parameters. */
export type Step = readonly [string, string, (readonly unknown[])?];

export interface BankNode {
  readonly child: Program['child'];
  /** Runs the statements in one transaction. Rejects if the node is down. */
  run(...steps: Step[]): Promise<{ rows?: unknown[][]; code?: string; message?: string }>;
  /** The failing health checks, as `name: detail`. */
  problems(): Promise<string[]>;
}

/** @returns a function that starts a node. Its options are those of `create()`, and `databases`: the URL of each participant. */
export async function installBank(): Promise<(options: object) => Promise<BankNode>> {
  const start = await install('two-phase-commit.ts', 'postgres-node.mjs');
  return async (options) => {
    const { child, firstLine } = start(JSON.stringify(options));
    const port = await firstLine;
    if (!/^\d+$/.test(port)) throw new Error(`The node did not start: ${port}`);
    const call = async <T>(init?: RequestInit) =>
      (await (await fetch(`http://127.0.0.1:${port}`, init)).json()) as T;
    return {
      child,
      run: (...steps) => call({ method: 'POST', body: JSON.stringify(steps) }),
      problems: async () =>
        (await call<HealthReport>()).checks.flatMap(({ name, ok, detail }) =>
          ok ? [] : `${name}: ${detail}`,
        ),
    };
  };
}
