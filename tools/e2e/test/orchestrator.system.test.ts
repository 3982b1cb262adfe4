// Placed shards in `cluster node`, from the packed packages, under an orchestrator that knows only `/readyz` and SIGTERM.
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Child, Supervisor } from '@cluster/programs';
import { afterAll, beforeAll, expect, it, onTestFailed, vi } from 'vitest';
import { clusterCommand, commandPackages } from './command-processes.ts';
import { installPacked, packTimeoutMs, type Project } from './testing.ts';

const shards = ['shard-3', 'shard-4', 'shard-5', 'shard-6'];
const patiently = { timeout: 600_000, interval: 500 };
const settings = {
  CLUSTER_SHARDS: String(shards.length),
  CLUSTER_SHARD_REPLICAS: '3',
  CLUSTER_VOTERS_EXPECT: '3',
  // Only a blocked leave can start a repair.
  CLUSTER_SHARD_REPLACE_AFTER_MS: '3600000',
  CLUSTER_LEAVE_QUORUM_WAIT_MS: '600000',
  // Other tests compete for the CPU.
  CLUSTER_RAFT: JSON.stringify({ heartbeatMs: 200, electionTimeoutMinMs: 1500, electionTimeoutMaxMs: 2500 }),
  CLUSTER_STALL_TOLERANCE_MS: '2000',
};

let project: Project;
let processes: Supervisor;
/** The nodes that have not been told to stop. */
const nodes = new Map<string, Child>();
const everStarted: Child[] = [];
const acknowledged = new Map(shards.map((shard) => [shard, [] as number[]]));
let attempts = 0;

beforeAll(async () => {
  project = await installPacked(commandPackages);
  processes = Supervisor.isolated(project.directory, settings);
}, packTimeoutMs);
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
    const flags = `--id ${id} --data ${id} --bootstrap ${bootstrap} --join ${seeds}`.split(' ');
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

/** Stops a node, and destroys its disk. */
async function terminate(id: string, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
  const node = nodes.get(id) as Child;
  nodes.delete(id);
  expect(await node.stop(signal)).toBe(signal === 'SIGTERM' ? 0 : signal);
  expect(node.output).not.toContain('keep the disk');
  rmSync(pathOf(id), { recursive: true });
}

/** Copies the disk of a frozen node, like a snapshot of a virtual machine. */
async function snapshot(id: string, to: string): Promise<void> {
  const child = nodes.get(id) as Child;
  child.kill('SIGSTOP');
  await vi.waitFor(async () => {
    expect(await processes.run('ps', '-o', 'state=', '-p', String(child.pid))).toMatch(/^T/);
  }, patiently);
  cpSync(pathOf(id), pathOf(to), { recursive: true, filter: (path) => !/\.sock$|\.lock\./.test(path) });
  child.kill('SIGCONT');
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

it(
  'a reverted host, a scale-down from six to three and an instance refresh lose no acknowledged write',
  { timeout: 1_800_000 },
  async () => {
    onTestFailed(() => {
      for (const { name, output } of everStarted) console.error(`${name}:\n${output.slice(-6000)}`);
    });
    await start(['n1', 'n2', 'n3'], 'auto');
    for (const shard of shards)
      await vi.waitFor(() => execute(shard, 'CREATE TABLE IF NOT EXISTS writes (id)'), patiently);

    const added = ['n4', 'n5', 'n6'];
    await underLoad('growth to six', async () => {
      await snapshot('n1', 'old-disk');
      await start(added);
      const counts = (): readonly number[] => [...nodes.keys()].map((id) => shardsOn(id).length);
      await vi.waitFor(() => expect(counts()).toEqual([2, 2, 2, 2, 2, 2]), patiently);
    });

    // The old disk lacks writes of two shards, and has two others that have moved away.
    await underLoad('reverted host', async () => {
      await terminate('n1', 'SIGKILL');
      renameSync(pathOf('old-disk'), pathOf('n1'));
      expect(shardsOn('n1')).toHaveLength(shards.length);
      await start(['n1']);
    });

    await underLoad('scale-down', () => Promise.all(added.map((id) => terminate(id))));

    await underLoad('instance refresh', async () => {
      for (const n of [1, 2, 3]) {
        await start([`n${n + 6}`]);
        await terminate(`n${n}`);
      }
    });
  },
);
