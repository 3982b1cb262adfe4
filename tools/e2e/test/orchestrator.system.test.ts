// Placed shards in `cluster node`, from the packed packages, under an orchestrator that knows only `/readyz` and SIGTERM.
import { cpSync, renameSync, rmSync } from 'node:fs';
import type { Child } from '@cluster/programs';
import { expect, it, vi } from 'vitest';
import { patiently, usePlacedNodes } from './placed-nodes.ts';

const shards = ['shard-3', 'shard-4', 'shard-5', 'shard-6'];
const settings = {
  // Only a blocked leave can start a repair.
  CLUSTER_SHARD_REPLACE_AFTER_MS: '3600000',
  CLUSTER_LEAVE_QUORUM_WAIT_MS: '600000',
};
const { execute, nodes, pathOf, run, shardsOn, start, underLoad } = usePlacedNodes(shards, settings);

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
    expect(await run('ps', '-o', 'state=', '-p', String(child.pid))).toMatch(/^T/);
  }, patiently);
  cpSync(pathOf(id), pathOf(to), { recursive: true, filter: (path) => !/\.sock$|\.lock\./.test(path) });
  child.kill('SIGCONT');
}

it(
  'a reverted host, a scale-down from six to three and an instance refresh lose no acknowledged write',
  { timeout: 1_800_000 },
  async () => {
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
