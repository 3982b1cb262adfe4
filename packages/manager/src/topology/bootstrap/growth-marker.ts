/**
 * The file `_cluster.growth`: this node has bootstrapped its Raft log without the setting `voters`, and has been its only voter since.
 * Only such a cluster grows by itself. Releases before 0.11 neither write nor read the file.
 */
import type { Disk } from '@cluster/core';
import { decodeJson, encodeJson, toPromise } from '@cluster/core/support';
import * as z from 'zod';
import { managerError } from '../../base/errors.ts';
import { readStateFile, replaceStateFile, reservedPrefix } from '../../base/state-file.ts';

const fileName = `${reservedPrefix}growth`;
const schema = z.object({ nonVoters: z.array(z.string()) });

/** Reads and updates the file. */
export class GrowthMarker {
  readonly #disk: Disk;
  /** Null without the file. */
  #nonVoters: readonly string[] | null;
  #written: Promise<unknown> = Promise.resolve();

  private constructor(disk: Disk, nonVoters: readonly string[] | null) {
    this.#disk = disk;
    this.#nonVoters = nonVoters;
  }

  /** @throws ClusterError `MANAGER_LOG_FAILED` if the file is corrupt. */
  static async open(disk: Disk): Promise<GrowthMarker> {
    const bytes = await readStateFile(disk, fileName);
    try {
      const stored = bytes && decodeJson(schema, bytes, { expected: fileName, bytesMax: Infinity });
      return new GrowthMarker(disk, stored?.nonVoters ?? null);
    } catch (cause) {
      throw managerError('MANAGER_LOG_FAILED', `${fileName} in the data directory is corrupt.`, {
        cause,
        advice: `Delete ${fileName}, and add further voters with addNode() or \`cluster add\`.`,
      });
    }
  }

  get isSet(): boolean {
    return this.#nonVoters !== null;
  }

  /** The nodes that an operator has added without a vote. */
  get nonVoters(): readonly string[] {
    return this.#nonVoters ?? [];
  }

  /** Resolves when no write is in flight. */
  get written(): Promise<unknown> {
    return this.#written;
  }

  /** Call it before the new Raft log is created, so that no crash leaves that without the marker. */
  set(): Promise<void> {
    return this.#store([]);
  }

  async addNonVoter(nodeId: string): Promise<void> {
    if (this.isSet) await this.#store([...new Set([...this.nonVoters, nodeId])]);
  }

  async remove(): Promise<void> {
    if (!this.isSet) return;
    await this.#enqueue(async () => {
      // An earlier attempt may have failed after the removal.
      if ((await readStateFile(this.#disk, fileName, 0)) !== null)
        await toPromise<void>((done) => this.#disk.remove(fileName, done));
      await toPromise<void>((done) => this.#disk.syncDirectory('', done));
      this.#nonVoters = null;
    });
  }

  #store(nonVoters: readonly string[]): Promise<void> {
    this.#nonVoters = nonVoters;
    return this.#enqueue(async () => {
      if (this.isSet) await replaceStateFile(this.#disk, fileName, encodeJson({ nonVoters }));
    });
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    const written = this.#written.then(write);
    this.#written = written.catch(() => undefined);
    return written;
  }
}
