/**
 * Greedy clients, fuzzed ports, full disks, exhausted file descriptors and restarts, all concurrently, beside a client that writes.
 * No process may die, no acknowledged write may be lost, and the nodes' memory use must return to normal.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { freePorts } from '@cluster/programs';
import { bundlePrograms } from '../programs.ts';
import { greedyClients } from './greedy-clients.ts';
import { descriptorsMax, LimitedNode } from './nodes.ts';
import { fuzzOnce } from './port-fuzzer.ts';
import { query } from './raw-client.ts';

export interface OverloadOptions {
  readonly nodes: number;
  readonly dataMb: number;
  /** Each client and each fault runs at least once, even if that takes longer. */
  readonly seconds: number;
  /** Names of `greedyClients`. */
  readonly clients: readonly string[];
  /** They need the permission to mount. */
  readonly hasFaults: boolean;
  /** How long the memory may take to come back; 0: it is not checked. */
  readonly settleSeconds: number;
  readonly say: (line: string) => void;
}

export interface OverloadReport {
  /** Empty if the run has passed. */
  readonly problems: readonly string[];
  readonly acknowledged: number;
  /** The responses to fuzzed input, by HTTP status. */
  readonly fuzzed: Readonly<Record<string, number>>;
  readonly memoryMiB: readonly { readonly before: number; readonly peak: number; readonly after: number }[];
}

const faultMs = 6000;
/** How long the cluster may take to acknowledge a write at every node after a fault. */
const recoveryMs = 120_000;
/** The allocator and the threads that have started meanwhile keep some memory. */
const retainedMiB = 200;

export async function runOverload(options: OverloadOptions): Promise<OverloadReport> {
  const run = new Overload(options);
  try {
    return await run.run();
  } finally {
    await run.close();
  }
}

class Overload {
  readonly #options: OverloadOptions;
  readonly #root = mkdtempSync(join(tmpdir(), 'overload-'));
  readonly #random = Prng.fromSeed(1, 'overload');
  readonly #nodes: LimitedNode[] = [];
  readonly #mounts: string[] = [];
  readonly #problems: string[] = [];
  readonly #acknowledged: number[] = [];
  readonly #fuzzed: Record<string, number> = {};
  #written = 0;
  #isLoading = true;

  constructor(options: OverloadOptions) {
    this.#options = options;
  }

  async run(): Promise<OverloadReport> {
    const { clients, hasFaults, settleSeconds } = this.#options;
    await this.#start();
    const before = this.#nodes.map(({ usedMiB }) => usedMiB);
    const background = Promise.all([this.#write(), this.#fuzz()]);
    const greedy = clients.map(
      (name) => [name, (node: LimitedNode) => greedyClients[name]?.(node.ports)] as const,
    );
    // Two greedy clients at a time, which often meet at one node.
    await Promise.all([
      this.#cycle(greedy),
      this.#cycle(greedy.toReversed()),
      this.#cycle(hasFaults ? this.#faults : []),
    ]);
    this.#isLoading = false;
    await background;
    if (this.#problems.length === 0) await this.#checkWrites();
    const isBack = (): boolean =>
      this.#nodes.every(({ usedMiB }, at) => usedMiB <= (before[at] ?? 0) + retainedMiB);
    if (settleSeconds > 0 && this.#problems.length === 0)
      await this.#until('the memory has come back', isBack, 1000 * settleSeconds);
    return {
      problems: this.#problems,
      acknowledged: this.#acknowledged.length,
      fuzzed: this.#fuzzed,
      memoryMiB: this.#nodes.map(({ peakMiB: peak, usedMiB: after }, at) => ({
        before: before[at] ?? 0,
        peak,
        after,
      })),
    };
  }

  async close(): Promise<void> {
    this.#isLoading = false;
    await Promise.all(this.#nodes.map((node) => node.kill()));
    for (const path of this.#mounts) spawnSync('umount', ['-l', path]);
    rmSync(this.#root, { recursive: true, force: true });
  }

  async #start(): Promise<void> {
    const { dataMb, hasFaults, nodes: count, say } = this.#options;
    const { overloadNode } = await bundlePrograms(join(this.#root, 'programs'));
    const ports = await freePorts(2 * count);
    const voters = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    const seeds = ports.slice(0, count).map((port) => `127.0.0.1:${port}`);
    for (const [at, nodeId] of voters.entries()) {
      const [dataDir, gossipPort = 0, sqlPort = 0] = [join(this.#root, nodeId), ports[at], ports[count + at]];
      const config = { nodeId, voters, dataDir, gossipPort, sqlPort, seeds: count > 1 ? seeds : [] };
      const node = new LimitedNode(overloadNode, config, (problem) => this.#problems.push(problem), say);
      this.#nodes.push(node);
      if (hasFaults) this.#mount(dataDir, this.#diskMb);
      if (hasFaults) this.#mount(node.temporaryDir, 16);
    }
    await Promise.all(this.#nodes.map((node) => node.start()));
    const rows = (n: number): string => Array.from({ length: n }, () => '(zeroblob(100000))').join();
    for (const sql of [
      'CREATE TABLE IF NOT EXISTS writes (n INTEGER PRIMARY KEY, padding); CREATE TABLE IF NOT EXISTS filler (bytes)',
      'CREATE TABLE IF NOT EXISTS photos AS SELECT zeroblob(6000000) AS bytes',
      ...Array.from({ length: dataMb / 5 }, () => `INSERT INTO filler VALUES ${rows(50)}`),
    ])
      await this.#until('the data is loaded', () => query(ports[count] ?? 0, sql), recoveryMs);
  }

  get #diskMb(): number {
    return 4 * this.#options.dataMb + 500;
  }

  #mount(path: string, megabytes: number): void {
    mkdirSync(path, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', path]);
    this.#mounts.push(path);
  }

  get #faults(): readonly (readonly [string, (node: LimitedNode) => Promise<unknown>])[] {
    const vacuum = (node: LimitedNode): Promise<unknown> =>
      query(node.ports.sql, 'VACUUM').catch((error: unknown) => this.#options.say(describeError(error)));
    const ballastOf = (node: LimitedNode): string => join(node.config.dataDir, 'ballast');
    const fill = (node: LimitedNode): void =>
      void spawnSync('sh', ['-c', 'cat /dev/zero > "$0"', ballastOf(node)]);
    const faults: Readonly<Record<string, (node: LimitedNode) => Promise<unknown>>> = {
      'a full disk': async (node) => {
        fill(node);
        await Promise.all([sleep(faultMs), vacuum(this.#anyNode), this.#writeMuch(node)]);
        rmSync(ballastOf(node));
      },
      'no file descriptors': async (node) => {
        node.limitDescriptors(10);
        await Promise.all([sleep(faultMs), this.#writeMuch(node)]);
        node.limitDescriptors(descriptorsMax);
      },
      VACUUM: vacuum,
      'a restart': (node) => node.restart(),
    };
    return Object.entries(faults).map(([name, fault]) => [
      name,
      async (node) => {
        await fault(node);
        for (const one of this.#nodes)
          await this.#until(
            `${one.config.nodeId} acknowledges a write after ${name}`,
            () => this.#writeOnce(one),
            recoveryMs,
          );
      },
    ]);
  }

  /** Makes the Raft log of a node grow by a segment, through another node. */
  async #writeMuch(node: LimitedNode): Promise<void> {
    const { sql } = (this.#nodes.find((other) => other !== node) ?? node).ports;
    const write = `UPDATE writes SET padding = length('${'x'.repeat(2_000_000)}') WHERE n = 1`;
    for (let i = 0; i < 10; i++) await query(sql, write).catch(() => undefined);
  }

  get #anyNode(): LimitedNode {
    return this.#nodes[this.#random.below(this.#nodes.length)] as LimitedNode;
  }

  /** Runs the steps in turn, each at a random node. */
  async #cycle(steps: readonly (readonly [string, (node: LimitedNode) => unknown])[]): Promise<void> {
    const dueMs = performance.now() + 1000 * this.#options.seconds;
    for (let done = 0; steps.length > 0 && this.#problems.length === 0; done++) {
      if (done >= steps.length && performance.now() > dueMs) return;
      const [[name, step], node] = [steps[done % steps.length] as (typeof steps)[number], this.#anyNode];
      this.#options.say(
        `${node.config.nodeId}: ${name} (${this.#nodes.map(({ usedMiB }) => usedMiB).join(', ')} MiB)`,
      );
      await step(node);
    }
  }

  async #writeOnce(node: LimitedNode): Promise<true> {
    const n = ++this.#written;
    await query(node.ports.sql, `INSERT INTO writes VALUES (${n}, NULL)`);
    this.#acknowledged.push(n);
    return true;
  }

  async #write(): Promise<void> {
    while (this.#isLoading) {
      await this.#writeOnce(this.#anyNode).catch((error: unknown) => {
        // Without a fault, the other clients must not make a write fail.
        if (!this.#options.hasFaults) this.#problems.push(`a write has failed: ${describeError(error)}`);
      });
      await sleep(50);
    }
  }

  async #fuzz(): Promise<void> {
    const random = this.#random.fork('fuzz');
    const fuzz = async (): Promise<void> => {
      for (let inputs = 0; this.#isLoading || inputs < 20; inputs++) {
        const status = await fuzzOnce(random, this.#anyNode.ports).catch(
          (error: unknown) => void this.#problems.push(describeError(error)),
        );
        this.#fuzzed[status || 'none'] = (this.#fuzzed[status || 'none'] ?? 0) + 1;
        await sleep(5);
      }
    };
    await Promise.all(Array.from({ length: 8 }, fuzz));
  }

  async #checkWrites(): Promise<void> {
    const count = `SELECT count(*) FROM writes WHERE n IN (${this.#acknowledged.join()})`;
    for (const { config, ports } of this.#nodes) {
      let found = 0;
      const read = async (): Promise<true> => (
        (found = Number((await query(ports.sql, count))[0]?.[0]?.value)),
        true
      );
      await this.#until(`${config.nodeId} answers a read`, read, recoveryMs);
      if (found !== this.#acknowledged.length)
        this.#problems.push(
          `${config.nodeId} has ${found} of ${this.#acknowledged.length} acknowledged writes`,
        );
    }
  }

  async #until(claim: string, check: () => unknown, timeoutMs: number): Promise<void> {
    let last = '';
    for (const dueMs = performance.now() + timeoutMs; this.#problems.length === 0; await sleep(200)) {
      try {
        if (await check()) return;
      } catch (error) {
        last = describeError(error);
      }
      if (performance.now() > dueMs) this.#problems.push(`timed out until ${claim}. ${last}`);
    }
  }
}
