// Placed shards in `cluster node`, from the packed packages, on file systems that are smaller than the data.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmdirSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { clusterCommand } from './command-processes.ts';
import { patiently, usePlacedNodes } from './placed-nodes.ts';

const mebi = 2 ** 20;
const diskMebi = 320;
/** With less free space, a host gives replicas away. */
const shortMebi = 48;
const shards = Array.from({ length: 20 }, (_, at) => `shard-${3 + at}`);
const { execute, nodes, pathOf, run, shardsOn, start, underLoad } = usePlacedNodes(shards, {
  CLUSTER_TRACE_STEPS: '0',
});

const mountArguments = (path: string): string[] => ['-t', 'tmpfs', '-o', `size=${diskMebi}m`, 'none', path];

function canMount(): boolean {
  const path = mkdtempSync(join(tmpdir(), 'small-disk-'));
  const { status } = spawnSync('unshare', ['--mount', 'mount', ...mountArguments(path)]);
  rmdirSync(path);
  return status === 0;
}

function mountDisk(id: string): void {
  mkdirSync(pathOf(id));
  execFileSync('mount', mountArguments(pathOf(id)));
  onTestFinished(async () => {
    await nodes.get(id)?.stop('SIGKILL');
    execFileSync('umount', [pathOf(id)]);
  });
}

function freeMebi(id: string): number {
  const { bavail, bsize } = statfsSync(pathOf(id));
  return Math.floor((bavail * bsize) / mebi);
}

it.skipIf(!canMount())(
  "a cluster grows past one host's disk, and a new host relieves it without a lost write (skipped without root, which mounts the disks)",
  { timeout: 1_800_000 },
  async () => {
    const first = ['n1', 'n2', 'n3', 'n4', 'n5'];
    for (const id of [...first, 'n6']) mountDisk(id);
    await start(first.slice(0, 3), 'auto');
    await start(first.slice(3));
    await vi.waitFor(
      () => expect(first.map((id) => shardsOn(id).length)).toEqual([12, 12, 12, 12, 12]),
      patiently,
    );
    for (const shard of shards)
      for (const table of ['writes (id)', 'blobs (id INTEGER PRIMARY KEY, data)'])
        await vi.waitFor(() => execute(shard, `CREATE TABLE IF NOT EXISTS ${table}`), patiently);

    /** Each shard has so many rows of half a mebibyte. */
    let rows = 0;
    const grow = async (): Promise<void> => {
      const insert = `INSERT OR IGNORE INTO blobs VALUES (${rows++}, zeroblob(${mebi / 2}))`;
      await Promise.all(shards.map((shard) => vi.waitFor(() => execute(shard, insert), patiently)));
    };
    const [program = '', ...command] = clusterCommand;
    const listing = (): Promise<string> => run(program, ...command, 'shards', '--data', 'n2');

    while ((rows * shards.length) / 2 < diskMebi) await grow();
    await underLoad('growth', grow);

    // The other hosts lack the headroom for its shards. Its disk shrinks again whenever it has emptied SQLite's WAL files.
    await vi.waitFor(
      async () => {
        const { bfree, blocks, bsize } = statfsSync(pathOf('n1'));
        const sizeBytes = (blocks - bfree) * bsize + (shortMebi - 12) * mebi;
        execFileSync('mount', ['-o', `remount,size=${sizeBytes}`, pathOf('n1')]);
        expect(await listing()).toContain('n1 is short of disk space');
      },
      { ...patiently, interval: 5000 },
    );
    const before = shardsOn('n1').length;

    await underLoad('relief', async () => {
      await start(['n6']);
      await vi.waitFor(() => {
        expect(freeMebi('n1')).toBeGreaterThan(shortMebi);
        expect(shardsOn('n1').length).toBeLessThan(before);
        expect(shardsOn('n6').length).toBeGreaterThanOrEqual(5);
      }, patiently);
      await grow();
    });
    console.log(await listing(), `free MiB: ${[...nodes.keys()].map(freeMebi).join(', ')}`);
    for (const shard of shards) {
      const sql = 'SELECT sum(length(data)) FROM blobs';
      expect(await vi.waitFor(() => execute(shard, sql), patiently)).toEqual([(rows * mebi) / 2]);
    }
    expect(await listing()).toMatch(/^size by host: .* n6 .*MB$/m);
    for (const { output } of nodes.values()) expect(output).not.toContain('waits for disk space');
  },
);
