/** Takes the partitioned store through the loss of a node, a new node and interrupted moves, under writes. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PartitionedCluster, Placement } from './cluster.ts';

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

/** Whether a partition is moving to n7, which has opened its replica. */
export const isMovingToN7 = (cluster: PartitionedCluster, placements: readonly Placement[]): boolean =>
  placements.some(
    ({ groupId, wanted, voters }) =>
      wanted.includes('n7') && !voters.includes('n7') && cluster.stored('n7').includes(groupId),
  );

/** Ends with n1 to n5 and n7, which hold twelve partitions each. */
export async function replaceNode(cluster: PartitionedCluster, workload: Workload): Promise<void> {
  await workload.during('n6 is killed for good', async () => {
    await cluster.kill('n6');
    await cluster.settle({ n5: 24 });
  });
  await workload.during('n7 joins, is killed during a move, and its partitions return to n5', async () => {
    cluster.start('n7');
    await cluster.until(
      (placements) => cluster.stored('n5').length < 24 && isMovingToN7(cluster, placements),
    );
    await cluster.kill('n7');
    await cluster.settle({ n5: 24 });
  });
  await workload.during('n7 returns with stale replicas, and n5 is restarted during a move', async () => {
    cluster.start('n7');
    await cluster.until((placements) => isMovingToN7(cluster, placements));
    await cluster.kill('n5');
    cluster.start('n5');
    await cluster.settle();
  });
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
