/** The operator's terminal, which runs the real `cluster` command. The data directory of a running node is `/var/lib/db/<node ID>`. */
import { basename } from 'node:path';
import { runCli } from '@cluster/cli';
import { type Clock, Prng, type WallClock } from '@cluster/core';
import type { World } from '@cluster/sim';
import type { EventLoop } from './event-loop.ts';
import type { Host, ShellFacility } from './host/ambient.ts';
import type { Machine } from './machine.ts';
import type { Result } from './result.ts';

/** What the shell needs of the deployment that owns it. */
interface Deployment {
  readonly world: World;
  readonly loop: EventLoop;
  readonly machines: ReadonlyMap<string, Pick<Machine, 'call'>>;
  readonly backupFiles: ReadonlyMap<string, readonly Uint8Array[]>;
  note(line: string): void;
  fail(invariant: string, detail: string): Promise<never>;
}

export const dataDirOf = ({ name }: Machine): string => `/var/lib/db/${name}`;

export class Shell implements Host, ShellFacility {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly entropy: Prng;
  readonly shell: ShellFacility = this;
  restartNode: ShellFacility['restartNode'] = async () => undefined;
  readonly #deployment: Deployment;

  constructor(deployment: Deployment) {
    const { loop, world } = deployment;
    this.#deployment = deployment;
    this.entropy = Prng.fromSeed(world.seed, 'shell');
    this.wallClock = { nowMs: () => Date.UTC(2026, 0) + world.nowMs };
    this.clock = {
      nowMs: () => world.nowMs,
      setTimer: (delayMs, fire) => (loop.isFrozen ? { cancel: () => undefined } : world.after(delayMs, fire)),
    };
  }

  /** Runs a command that talks to a running node, in virtual time. @returns its standard output, or its standard error. */
  async run(...args: string[]): Promise<Result<string>> {
    let [value, error] = ['', ''];
    const exitCode = await runCli(args, {
      out: (text) => void (value += text),
      err: (text) => void (error += text),
      terminal: null,
      colour: false,
    });
    this.#deployment.note(
      `$ cluster ${args.join(' ')}\n${error}${value}`.trimEnd().replaceAll('\n', '\n            '),
    );
    if (exitCode !== 0) return { ok: false, error: `cluster ${args.join(' ')}: ${error.trim()}` };
    this.#deployment.world.counters.add(`cluster ${args[0]}`);
    return { ok: true, value };
  }

  /** Runs a command that works on real files. No time passes meanwhile. Its failure violates this invariant. */
  async runOffline(invariant: string, ...args: string[]): Promise<void> {
    const result = await this.#deployment.loop.freeze(() => this.run(...args));
    if (!result.ok) await this.#deployment.fail(invariant, result.error);
  }

  nodeOn(dataDir: string): Pick<Machine, 'call'> {
    return this.#deployment.machines.get(basename(dataDir)) as Pick<Machine, 'call'>;
  }

  async backupOf(dataDir: string): Promise<readonly Uint8Array[]> {
    const { backupFiles, world } = this.#deployment;
    const path = `backup-${world.steps}`;
    const result = await this.nodeOn(dataDir).call((manager) => manager.backup(path), 90_000);
    if (!result.ok) throw new Error(result.error);
    return backupFiles.get(path) ?? [];
  }

  later(run: () => void): void {
    this.clock.setTimer(0, run);
  }
}
