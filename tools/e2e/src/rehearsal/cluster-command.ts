/** The `cluster` command as operators have it: a process of its own for each call, and for each node. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { bundleWithSql } from '@cluster/programs';

const run = promisify(execFile);
const source = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

export type Variables = Readonly<Record<string, string>>;

/** Bundles the programs from the sources of this checkout. */
export async function bundlePrograms(folder: string): Promise<void> {
  const programs = {
    cluster: source('./cluster-program.ts'),
    client: source('../../../demo/src/client-program.ts'),
    kubernetes: source('./kubernetes-program.ts'),
  };
  await bundleWithSql({ programs, outdir: join(folder, 'programs') });
}

export class ClusterCommand {
  readonly #folder: string;
  readonly #words: readonly string[];
  readonly #running = new Set<ChildProcess>();

  /** @param folder where {@link bundlePrograms} has written them. All commands run there. */
  constructor(folder: string) {
    this.#folder = folder;
    this.#words = [process.execPath, join(folder, 'programs/cluster.mjs')];
  }

  /** @returns what it writes to standard output. @throws when its exit code is not 0. */
  async run(args: readonly string[]): Promise<string> {
    const [file = '', ...words] = this.#words;
    return (await run(file, [...words, ...args], { cwd: this.#folder })).stdout;
  }

  /** Starts a node, whose output goes to the file `<name>.log`. */
  startNode(name: string, env: Variables): ChildProcess {
    return this.start(name, [...this.#words, 'node', '--json'], env);
  }

  /** Starts any program in the place of a node. */
  start(name: string, [file = '', ...words]: readonly string[], env: Variables = {}): ChildProcess {
    const child = spawn(file, words, {
      cwd: this.#folder,
      env: { ...process.env, HOME: this.#folder, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const log = createWriteStream(join(this.#folder, `${name}.log`), { flags: 'a' });
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    this.#running.add(child);
    child.once('exit', () => this.#running.delete(child));
    return child;
  }

  /** Safe in an exit handler. */
  killAll(): void {
    for (const child of this.#running) child.kill('SIGKILL');
  }
}

/** Asks a node to end, and waits for it. */
export async function terminate(child: ChildProcess, graceMs: number): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
  await exit;
  clearTimeout(timer);
}
