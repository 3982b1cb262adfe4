/** Writes through a client, and keeps a model of the acknowledged writes that shares no code with the engine. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterClient } from '@cluster/manager/node';
import { expect } from 'vitest';
import type { LevelCluster } from './cluster.ts';

export class Workload {
  readonly blobBytes: number;
  readonly #client: ClusterClient;
  readonly #hashes = new Map<string, string>();
  readonly #lists = new Map<string, string>();
  #blobs = 0;
  #deleted = 0;

  constructor(client: ClusterClient, blobBytes = 65_536) {
    this.blobBytes = blobBytes;
    this.#client = client;
  }

  /** Adds random values, which LevelDB's Snappy cannot compress. */
  async put(count: number): Promise<void> {
    const end = this.#blobs + count;
    const writer = async (): Promise<void> => {
      while (this.#blobs < end) {
        const [key, value] = [blobKey(this.#blobs++), randomBytes(this.blobBytes * 0.75).toString('base64')];
        await this.#client.query('PUT', { params: [key, value] });
        this.#hashes.set(key, hash('sha1', value));
      }
    };
    await Promise.all(Array.from({ length: 32 }, writer));
  }

  async deleteOldest(): Promise<void> {
    const key = blobKey(this.#deleted++);
    await this.#client.query('DEL', { params: [key] });
    this.#hashes.delete(key);
  }

  /** Appends to several keys concurrently. A write that is lost or applied twice changes the length. @returns the last log index. */
  async append(keys = 8): Promise<number> {
    const appendTo = async (key: string): Promise<number> => {
      const before = this.#lists.get(key) ?? '';
      const suffix = `é${before.length}`;
      const { rows, index } = await this.#client.query('APPEND', { params: [key, suffix] });
      expect(rows).toEqual([[before.length + suffix.length]]);
      this.#lists.set(key, before + suffix);
      this.#hashes.set(key, hash('sha1', before + suffix));
      return index;
    };
    return Math.max(...(await Promise.all(Array.from({ length: keys }, (_, at) => appendTo(`list/${at}`)))));
  }

  /** Keeps appending until the work is done. No write may fail. */
  async during(work: () => Promise<unknown>): Promise<void> {
    const state = { isDone: false };
    const write = async (): Promise<void> => {
      for (; !state.isDone; await sleep(100)) await this.append();
    };
    await Promise.all([write(), work().finally(() => (state.isDone = true))]);
  }

  /** Compares all keys on each of the three replicas with the model. */
  async verify(cluster: LevelCluster): Promise<void> {
    const expected = Array.from(this.#hashes, (pair) => pair.join(' ')).toSorted();
    const compare = async (nodeId: string): Promise<void> =>
      expect(await cluster.call(nodeId, 'hashes'), `the keys of ${nodeId}`).toEqual(expected);
    assert.equal(cluster.running.length, 3);
    await Promise.all(cluster.running.map(compare));
  }
}

const blobKey = (number: number): string => `blob/${String(number).padStart(8, '0')}`;
