/** Takes the partitioned store through a wiped disk, a restart of all nodes and the loss of two, under writes. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { PartitionedCluster } from './cluster.ts';

const blobBytes = 32_768;
const concurrently = (work: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: 8 }, work));

/** Writes through all nodes in turn, and remembers what was acknowledged. */
export class Workload {
  /** The size of the acknowledged values. */
  bytes = 0;
  readonly #cluster: PartitionedCluster;
  readonly #hashes = new Map<string, string>();
  #writes = 0;

  constructor(cluster: PartitionedCluster) {
    this.#cluster = cluster;
  }

  async fill(bytes: number): Promise<void> {
    await concurrently(async () => {
      while (this.bytes < bytes) await this.#put(blobBytes);
    });
  }

  /** Keeps writing until a step is done. Writes may fail during it, but some must succeed. */
  async during(name: string, step: () => Promise<void>): Promise<void> {
    const state = { isDone: false, acknowledged: 0, failed: 0 };
    const startMs = performance.now();
    const write = async (): Promise<void> => {
      for (; !state.isDone; await sleep(100)) state[(await this.#put(64)) ? 'acknowledged' : 'failed']++;
    };
    await Promise.all([concurrently(write), step().finally(() => (state.isDone = true))]);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    console.log(`${name}: ${seconds} s, ${state.acknowledged} writes acknowledged, ${state.failed} failed`);
    assert.notEqual(state.acknowledged, 0);
  }

  /** Reads every acknowledged key. */
  async verify(): Promise<void> {
    const entries = [...this.#hashes].entries();
    const { running } = this.#cluster;
    await concurrently(async () => {
      for (const [at, [key, expected]] of entries) {
        const read = (): Promise<Response> => this.#cluster.fetch(running[at % running.length] ?? '', key);
        let response = await read();
        // Only unavailability is retried.
        while (response.status === 503) response = await read();
        assert.deepEqual([key, response.status, hash('sha1', await response.text())], [key, 200, expected]);
      }
    });
  }

  /** Writes a random value, which LevelDB cannot compress. @returns whether it was acknowledged. */
  async #put(bytes: number): Promise<boolean> {
    const { running } = this.#cluster;
    const [key, body] = [`key-${this.#writes++}`, randomBytes(bytes * 0.75).toString('base64')];
    const isAcknowledged = await this.#cluster
      .fetch(running[this.#writes % running.length] ?? '', key, { method: 'PUT', body })
      .then(
        ({ ok }) => ok,
        () => false,
      );
    if (!isAcknowledged) return false;
    this.#hashes.set(key, hash('sha1', body));
    this.bytes += bytes;
    return true;
  }
}

/** Ends without n2 and n5, so that half of the partitions need the replica that was wiped. */
export async function surviveFaults(cluster: PartitionedCluster, workload: Workload): Promise<void> {
  await workload.during('n4 returns with a wiped disk', async () => {
    await cluster.kill('n4');
    rmSync(cluster.path('n4'), { recursive: true });
    cluster.start('n4');
    await cluster.settle();
    await expect
      .poll(() => cluster.bytes('n4', 'groups') / workload.bytes, { timeout: 240_000, interval: 500 })
      .toBeGreaterThan(0.45);
  });
  const { running } = cluster;
  await cluster.kill(...running);
  for (const id of running) cluster.start(id);
  await cluster.settle();
  await workload.verify();
  // Each partition loses one replica.
  await cluster.kill('n2', 'n5');
  await workload.verify();
}

/** Checks the size of a directory of each node, as a share of all data. */
export function expectHalfEach(
  cluster: PartitionedCluster,
  { bytes }: Workload,
  directory: string,
  ids: readonly string[] = cluster.running,
): void {
  const shares = ids.map((id) => [id, cluster.bytes(id, directory) / bytes] as const);
  console.log(
    `of ${Math.round(bytes / 2 ** 20)} MiB:`,
    ...shares.map(([id, share]) => `${id} ${share.toFixed(2)}`),
  );
  for (const [id, share] of shares) assert.ok(share > 0.4 && share < 0.7, `${id} holds ${share} of the data`);
}
