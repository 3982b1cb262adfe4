/** The verdict that this replica is corrupt. A marker file keeps it across restarts, until a snapshot replaces the database. */
import { existsSync, fsyncSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { ClusterError } from '@cluster/core';
import { corrupt } from '../../errors.ts';
import { syncDirectoryOf, withFile } from '../files/durable-files.ts';
import { markerOf, unverifiedMarkerOf } from './markers.ts';

export class Corruption {
  readonly #path: string;
  #reason: string | null = null;
  #listener: ((reason: string) => void) | null = null;

  /** @param path of the database file. */
  constructor(path: string) {
    this.#path = path;
  }

  /** `SQL_CORRUPT`; null while the replica is healthy. */
  get error(): ClusterError | null {
    return this.#reason === null ? null : corrupt(this.#path, this.#reason);
  }

  /** Whether another program has changed the file, so that its pages could not be verified. */
  get isUnverified(): boolean {
    return this.#reason === null && existsSync(unverifiedMarkerOf(this.#path));
  }

  /** Takes an unverified file as it is. */
  accept(): void {
    rmSync(unverifiedMarkerOf(this.#path), { force: true });
  }

  /** @throws ClusterError `SQL_CORRUPT` */
  check(): void {
    const { error } = this;
    if (error !== null) throw error;
  }

  /** Replaces the listener. It is called once per verdict, and immediately if there is one already. */
  listen(listener: (reason: string) => void): void {
    this.#listener = listener;
    if (this.#reason !== null) listener(this.#reason);
  }

  /** Restores the verdict of an earlier process. */
  load(): void {
    const marker = markerOf(this.#path);
    if (this.#reason === null && existsSync(marker))
      this.#set(readFileSync(marker, 'utf8').trim() || 'an earlier run found it corrupt');
  }

  /** The first reason is kept. */
  report(reason: string): void {
    if (this.#reason !== null) return;
    try {
      withFile(markerOf(this.#path), 'w', (marker) => {
        writeFileSync(marker, `${reason}\n`);
        fsyncSync(marker);
      });
      syncDirectoryOf(this.#path);
      rmSync(unverifiedMarkerOf(this.#path), { force: true });
    } catch {
      // The disk is full or failing. The verdict holds for this process, and the next one verifies the file again.
    }
    this.#set(reason);
  }

  /** Forgets the verdict, and leaves the marker as it is. */
  forget(): void {
    this.#reason = null;
  }

  #set(reason: string): void {
    this.#reason = reason;
    this.#listener?.(reason);
  }
}
