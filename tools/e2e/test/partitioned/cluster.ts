/** Processes of `docs/examples/partitioned`, in a project that has the packed packages. The tests use only their HTTP ports and their disks. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Child, freePorts, Supervisor } from '@cluster/programs';
import { run } from '@cluster/release';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { installPacked, type Project, root } from '../testing.ts';

export interface Placement {
  readonly groupId: number;
  readonly version: number;
  readonly wanted: readonly string[];
  readonly voters: readonly string[];
  readonly hosts: readonly string[];
}

const racks: Readonly<Record<string, string>> = {
  n1: 'a',
  n2: 'a',
  n3: 'b',
  n4: 'b',
  n5: 'c',
  n6: 'c',
  n7: 'c',
};
const nodeIds = Object.keys(racks);

export async function eventually<T>(read: () => Promise<T> | T, expected: T): Promise<void> {
  await expect.poll(read, { timeout: 240_000, interval: 200 }).toEqual(expected);
}

/** Installs what the example says, and type-checks and compiles it. */
export async function installExample(): Promise<Project> {
  const examples = join(root, 'docs/examples');
  const [, names = ''] =
    /cluster-\{(.*)\}/.exec(readFileSync(join(examples, 'partitioned/server.ts'), 'utf8')) ?? [];
  const project = await installPacked(names.split(','), ['classic-level', '@types/node']);
  for (const path of ['partitioned', 'leveldb/leveldb.ts'])
    cpSync(join(examples, path), join(project.directory, path), { recursive: true });
  const flags = '--strict --skipLibCheck --module nodenext --target es2023 --lib esnext --types node';
  const args = [...flags.split(' '), '--rewriteRelativeImportExtensions', 'partitioned/server.ts'];
  await run(join(root, 'node_modules/.bin/tsc'), args, project.directory);
  return project;
}

export class PartitionedCluster {
  readonly #directory: string;
  readonly #ports: readonly number[];
  readonly #flags: readonly string[];
  readonly #supervisor = new Supervisor();
  readonly #nodes = new Map<string, Child>();

  private constructor(directory: string, ports: readonly number[], flags: readonly string[]) {
    this.#directory = directory;
    this.#ports = ports;
    this.#flags = flags;
    onTestFinished(() => this.#supervisor.killAll());
    onTestFailed(async () => {
      for (const { exited } of this.#nodes.values()) console.error(await exited);
    });
  }

  /** Starts n1 to n6, two in each rack. They are killed at the end of the test. */
  static async form({ directory }: Project, flags: readonly string[]): Promise<PartitionedCluster> {
    const cluster = new PartitionedCluster(directory, await freePorts(nodeIds.length, 3), flags);
    for (const id of nodeIds.slice(0, 6)) cluster.start(id);
    return cluster;
  }

  get running(): string[] {
    return [...this.#nodes.values()].filter(({ running }) => running).map(({ name }) => name);
  }

  start(id: string): void {
    const seeds = this.#ports.slice(0, 6).map((port) => `127.0.0.1:${port}`);
    const own = `--id ${id} --rack ${racks[id]} --port ${this.#port(id)} --join ${seeds.join()}`.split(' ');
    const env = { NODE_OPTIONS: '', NODE_PATH: '', XDG_CACHE_HOME: join(this.#directory, '.cache') };
    const command = [process.execPath, 'partitioned/server.js', ...own, ...this.#flags];
    this.#nodes.set(id, this.#supervisor.start(id, command, { cwd: this.#directory, env }));
  }

  async kill(...ids: readonly string[]): Promise<void> {
    for (const id of ids) this.#nodes.get(id)?.kill('SIGKILL');
    for (const id of ids) assert.match((await this.#nodes.get(id)?.exited) ?? '', /exited with SIGKILL/);
  }

  fetch(id: string, key: string, init?: RequestInit): Promise<Response> {
    return fetch(`http://127.0.0.1:${this.#port(id) + 2}/${key}`, init);
  }

  /** The assignment, as a node last read it; empty while the node starts. */
  placements(id = 'n3'): Promise<readonly Placement[]> {
    return this.fetch(id, '').then(
      (response) => response.json() as Promise<Placement[]>,
      () => [],
    );
  }

  async until(holds: (placements: readonly Placement[]) => boolean): Promise<void> {
    await eventually(async () => holds(await this.placements()), true);
  }

  /** Waits until no partition moves, and each running node has this many replicas on its disk. Default: 12. */
  async settle(counts: Readonly<Record<string, number>> = {}): Promise<void> {
    const state = async (id: string): Promise<object> => {
      const placements = await this.placements(id);
      const own = placements.filter(({ voters }) => voters.includes(id)).map(({ groupId }) => groupId);
      const moving = placements.filter(({ voters, hosts }) => voters.join() !== hosts.join());
      return { id, moving, count: own.length, isStored: own.join() === this.stored(id).join() };
    };
    await eventually(
      () => Promise.all(this.running.map(state)),
      this.running.map((id) => ({ id, moving: [], count: counts[id] ?? 12, isStored: true })),
    );
    for (const { voters } of await this.placements())
      assert.deepEqual(voters.map((id) => racks[id] ?? '').toSorted(), ['a', 'b', 'c']);
  }

  path(id: string, ...names: readonly string[]): string {
    return join(this.#directory, 'data', id, ...names);
  }

  /** The partitions that have a LevelDB on a node's disk. */
  stored(id: string): number[] {
    const path = this.path(id, 'partitions/groups');
    return (existsSync(path) ? readdirSync(path) : []).map(Number).toSorted((a, b) => a - b);
  }

  /** The size of all files in a directory of a node. */
  bytes(id: string, directory = '.'): number {
    const path = this.path(id, directory);
    return readdirSync(path, { recursive: true, encoding: 'utf8' })
      .map((name) => statSync(join(path, name), { throwIfNoEntry: false }))
      .reduce((sum, stats) => sum + (stats?.isFile() === true ? stats.size : 0), 0);
  }

  #port(id: string): number {
    return this.#ports[nodeIds.indexOf(id)] as number;
  }
}
