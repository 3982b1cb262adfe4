/** Types the commands of a guide into bash, on hosts that are network namespaces. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeNetwork, type Network, whyNoNamespaces } from '@cluster/nemesis';
import { installPacked, root } from './testing.ts';

/** In CI, the tests fail instead of being skipped. */
export const lacksNamespaces: boolean = whyNoNamespaces() !== null && process.env['CI'] === undefined;

/** A fenced code block of a page. */
export interface Block {
  readonly language: string;
  readonly code: string;
  /** The last heading before it. */
  readonly heading: string;
}

/** @param guide its file name without `.md`. */
export function blocksOf(guide: string): readonly Block[] {
  const page = readFileSync(join(root, `docs/guides/${guide}.md`), 'utf8');
  let heading = '';
  return [...page.matchAll(/^#+ ([^\n]*)|^ *```(\w*)[^\n]*\n(.*?)^ *```/gms)].flatMap(
    ([, title, language = '', code = '']) => {
      heading = title ?? heading;
      return title === undefined ? [{ language, code, heading }] : [];
    },
  );
}

const endMark = /\n?@exit (\d+)\n$/;

/** One terminal. Its variables, functions and background jobs last until `close()`. */
export class Shell {
  readonly #bash: ChildProcessWithoutNullStreams;
  #output = '';

  /** @param prefix a program that runs bash, such as `ip netns exec`. */
  constructor(prefix: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
    const [program, ...args] = [...prefix, 'bash'];
    // In a process group of its own, which ends with the shell even if the test is killed.
    this.#bash = spawn(program, args, { cwd, env, detached: true });
    this.#bash.stdout.on('data', (text: Buffer) => (this.#output += text.toString()));
    this.#bash.stdin.write('exec 2>&1; trap "kill -9 0" EXIT\n');
  }

  /** @returns both output streams, and the exit code of the last command. */
  async type(commands: string): Promise<{ readonly output: string; readonly code: number }> {
    this.#bash.stdin.write(`{ ${commands}\n} < /dev/null; printf '\\n@exit %d\\n' $?\n`);
    while (!endMark.test(this.#output)) await once(this.#bash.stdout, 'data');
    const [output = '', code] = this.#output.split(endMark);
    this.#output = '';
    // Bash reports a killed job at some later command.
    return { output: output.replaceAll(/^bash: line \d+: +\d+ Killed.*\n/gm, ''), code: Number(code) };
  }

  /** @returns the output. @throws Error with the output, if the last command fails. */
  async run(commands: string): Promise<string> {
    const { output, code } = await this.type(commands);
    if (code !== 0) throw new Error(`${commands.trim()}\nexited with ${code}:\n${output}`);
    return output;
  }

  async close(): Promise<void> {
    if (this.#bash.exitCode !== null || this.#bash.signalCode !== null) return;
    process.kill(-(this.#bash.pid as number), 'SIGKILL');
    await once(this.#bash, 'exit');
  }
}

/** Hosts with the addresses 10.0.0.1, 10.0.0.2 and so on, and the reader's own machine, `client`. */
export interface Hosts {
  readonly network: Network;
  /** The terminal of a host. */
  on(host: string): Shell;
  /** The directory in which that terminal starts. */
  home(host: string): string;
  /** Installs a shell script on all hosts. */
  addProgram(name: string, script: string): void;
  remove(): Promise<void>;
}

/** All hosts share one installation of the packed packages, and can reach each other with a stand-in for `ssh`. */
export async function makeHosts(names: readonly string[], packages: readonly string[]): Promise<Hosts> {
  const project = await installPacked(packages);
  const network = await makeNetwork(names);
  const home = (host: string): string => join(project.directory, host);
  const bin = join(project.directory, 'node_modules/.bin');
  const addProgram = (name: string, script: string): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const logins = names.map(
    (host) =>
      `${host}|${network.host(host)}) cd ${home(host)}; exec ${network.prefix(host).join(' ')} sh -c "$*";;`,
  );
  addProgram('ssh', `host=$1; shift; case $host in ${logins.join(' ')} esac; exit 255`);
  // The real one would only add its startup time.
  addProgram('npx', 'exec "$@"');
  const PATH = [bin, dirname(process.execPath), process.env['PATH']].join(':');
  const shells = new Map<string, Shell>();
  for (const host of [...names, 'client']) {
    mkdirSync(home(host));
    shells.set(host, new Shell(network.prefix(host), home(host), { PATH, HOME: home(host) }));
  }
  return {
    on: (host) => shells.get(host) as Shell,
    network,
    home,
    addProgram,
    remove: async () => {
      await Promise.all([...shells.values()].map((shell) => shell.close()));
      network.remove();
      project.remove();
    },
  };
}
