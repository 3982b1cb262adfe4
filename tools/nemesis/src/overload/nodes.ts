/** Nodes as processes with limited memory and file descriptors, as in a container. Linux only. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Remote, Supervisor } from '@cluster/programs';

export interface NodeConfig {
  readonly nodeId: string;
  readonly voters: string[];
  readonly dataDir: string;
  readonly gossipPort: number;
  readonly sqlPort: number;
  readonly seeds: string[];
}

export interface NodePorts {
  readonly sql: number;
  readonly admin: number;
  readonly lab: number;
}

export const memoryMaxMiB = 1024;
export const descriptorsMax = 1024;

export class LimitedNode {
  readonly config: NodeConfig;
  ports: NodePorts = { sql: 0, admin: 0, lab: 0 };
  peakMiB = 0;
  readonly #supervisor = new Supervisor();
  readonly #program: string;
  readonly #onFailure: (description: string) => void;
  readonly #say: (line: string) => void;
  readonly #watch = setInterval(() => this.#checkMemory(), 25).unref();
  #child: Remote['child'] | null = null;

  constructor(
    program: string,
    config: NodeConfig,
    onFailure: (description: string) => void,
    say: (line: string) => void,
  ) {
    this.config = config;
    this.#program = program;
    this.#onFailure = onFailure;
    this.#say = say;
    mkdirSync(this.temporaryDir, { recursive: true });
  }

  get temporaryDir(): string {
    return join(this.config.dataDir, '..', `${this.config.nodeId}-tmp`);
  }

  get usedMiB(): number {
    try {
      const status = readFileSync(`/proc/${this.#child?.pid}/status`, 'utf8');
      return Math.round(Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024);
    } catch {
      return 0;
    }
  }

  async start(): Promise<void> {
    const { nodeId } = this.config;
    this.#child = this.#supervisor.startNode(nodeId, [this.#program], {
      config: this.config,
      prefix: ['prlimit', `--nofile=${descriptorsMax}`],
      // As the sizing guide advises: glibc would keep large blocks that are freed.
      env: { SQLITE_TMPDIR: this.temporaryDir, MALLOC_MMAP_THRESHOLD_: '262144' },
      onLine: (line) => this.#say(`${nodeId} logs: ${line}`),
      onFailure: this.#onFailure,
    });
    this.ports = await new Remote(this.#child).call('serve');
  }

  /** Stops it gracefully, and starts it again. */
  async restart(): Promise<void> {
    this.#child?.kill('SIGTERM');
    const description = (await this.#child?.exited) ?? '';
    if (!description.includes('exited with code 0')) this.#onFailure(description);
    await this.start();
  }

  limitDescriptors(count: number): void {
    if (this.#child?.running !== true) return;
    execFileSync('prlimit', ['--pid', String(this.#child?.pid), `--nofile=${count}:${descriptorsMax}`]);
  }

  kill(): Promise<void> {
    clearInterval(this.#watch);
    return this.#supervisor.killAll();
  }

  #checkMemory(): void {
    const { usedMiB } = this;
    this.peakMiB = Math.max(this.peakMiB, usedMiB);
    if (usedMiB <= memoryMaxMiB) return;
    this.#onFailure(`${this.config.nodeId} has used ${usedMiB} MiB of memory`);
    void this.kill();
  }
}
