// Processes of `cluster node` with placed shards, from the packed packages, and a write load that checks for lost writes.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Child, Supervisor } from '@cluster/programs';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, vi } from 'vitest';
import { clusterCommand, commandPackages } from './command-processes.ts';
import { installPacked, packTimeoutMs, type Project } from './testing.ts';

export const patiently = { timeout: 600_000, interval: 500 };

/** Installs the packages for this test file, and ends the processes after it. @param settings environment variables. */
export function usePlacedNodes(shards: readonly string[], settings: Readonly<Record<string, string>>) {
  let project: Project;
  let processes: Supervisor;
  /** The nodes that have not been told to stop. */
  const nodes = new Map<string, Child>();
  const everStarted: Child[] = [];
  const acknowledged = new Map(shards.map((shard) => [shard, [] as number[]]));
  let attempts = 0;

  beforeAll(async () => {
    project = await installPacked(commandPackages);
    processes = Supervisor.isolated(project.directory, {
      CLUSTER_SHARDS: String(shards.length),
      CLUSTER_SHARD_REPLICAS: '3',
      CLUSTER_VOTERS_EXPECT: '3',
      // Other tests compete for the CPU.
      CLUSTER_RAFT: JSON.stringify({
        heartbeatMs: 200,
        electionTimeoutMinMs: 1500,
        electionTimeoutMaxMs: 2500,
      }),
      CLUSTER_STALL_TOLERANCE_MS: '2000',
      ...settings,
    });
  }, packTimeoutMs);
  beforeEach(() => {
    onTestFailed(() => {
      for (const { name, output } of everStarted) console.error(`${name}:\n${output.slice(-6000)}`);
    });
  });
  afterAll(async () => {
    await processes.killAll();
    project.remove();
  });

  const pathOf = (name: string): string => join(project.directory, name);
  /** Loopback addresses that no other test uses. */
  const hostOf = (id: string): string => `127.76.${process.pid % 250}.${id.slice(1)}`;
  const shardsOn = (id: string): readonly string[] =>
    readdirSync(pathOf(id)).filter((name) => shards.includes(name));

  async function start(ids: readonly string[], bootstrap: 'auto' | 'never' = 'never'): Promise<void> {
    const seeds = [...nodes.keys(), ...ids].map(hostOf).join();
    for (const id of ids) {
      const flags =
        `--sql-allow-anonymous --id ${id} --data ${id} --bootstrap ${bootstrap} --join ${seeds}`.split(' ');
      const addresses = ['--bind', '--sql', '--admin'].flatMap((flag) => [flag, hostOf(id)]);
      const node = processes.start(id, [...clusterCommand, 'node', ...flags, ...addresses]);
      nodes.set(id, node);
      everStarted.push(node);
    }
    await vi.waitFor(async () => {
      for (const id of ids) {
        const response = await fetch(`http://${hostOf(id)}:7948/readyz`);
        const checks = await response.text();
        if (!response.ok) throw new Error(`${id} is not ready: ${checks}`);
      }
    }, patiently);
  }

  /** Runs a statement at a random node, like a load balancer. @returns the integers of its first column. */
  async function execute(shard: string, sql: string): Promise<readonly number[]> {
    const ids = [...nodes.keys()];
    const host = hostOf(ids[Math.floor(Math.random() * ids.length)] as string);
    const response = await fetch(`http://${host}:8080/shards/${shard}/v2/pipeline`, {
      method: 'POST',
      body: JSON.stringify({ requests: [{ type: 'execute', stmt: { sql } }, { type: 'close' }] }),
    });
    const body = await response.text();
    const { results } = JSON.parse(body) as {
      readonly results?: readonly {
        readonly response?: { readonly result: { rows: { value: string }[][] } };
      }[];
    };
    const rows = results?.[0]?.response?.result.rows;
    if (rows === undefined) throw new Error(`${shard} at ${host}: ${body}`);
    return rows.map(([first]) => Number(first?.value));
  }

  /** Inserts unique numbers, and never retries one, until the shard has acknowledged a write after the end of the work. */
  async function write(shard: string, isDone: () => boolean): Promise<void> {
    for (let isLast = false; !isLast; await sleep(100)) {
      const [id, wasDone] = [attempts++, isDone()];
      const insert = execute(shard, `INSERT INTO writes VALUES (${id})`);
      if ((await insert.catch(() => null)) === null) continue;
      acknowledged.get(shard)?.push(id);
      isLast = wasDone;
    }
  }

  /** Does the work under write load, and checks that each shard has every write that it has ever acknowledged, once. */
  async function underLoad(name: string, work: () => Promise<unknown>): Promise<void> {
    const total = (): number => [...acknowledged.values()].flat().length;
    const before = { total: total(), attempts, ms: performance.now() };
    let isDone = false;
    await Promise.all([
      work().finally(() => (isDone = true)),
      ...shards.map((shard) => write(shard, () => isDone)),
    ]);
    const lost: number[] = [];
    for (const [shard, ids] of acknowledged) {
      const rows = await vi.waitFor(() => execute(shard, 'SELECT id FROM writes'), patiently);
      const stored = new Set(rows);
      expect(rows).toHaveLength(stored.size);
      lost.push(...ids.filter((id) => !stored.has(id)));
    }
    const [count, seconds] = [total() - before.total, Math.round((performance.now() - before.ms) / 1000)];
    const failed = attempts - before.attempts - count;
    console.log(`${name}: ${seconds} s, ${count} writes acknowledged, ${failed} failed, ${lost.length} lost`);
    expect(lost).toEqual([]);
  }

  const run = (...command: readonly string[]): Promise<string> => processes.run(...command);
  return { execute, nodes, pathOf, run, shardsOn, start, underLoad };
}
