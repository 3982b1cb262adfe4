/**
 * Limits the memory of the child processes, which run the statements that may need much of it. SQLite's own heap limit is no help: Node's
 * build ignores it, and it would apply to every connection of the process, also to those that apply the Raft log.
 *
 * Each process enforces the limit of its statement, and reports its growth: see `worker/watchdog.ts`. This side limits their sum.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { totalmem } from 'node:os';
import type { ClusterError } from '@cluster/core';
import { memoryExceeded } from '../../errors.ts';
import type { Request } from './messages.ts';

const mebi = 1024 * 1024;

/** A third of the container's memory, or else of the machine's. */
const sharedBytesMax = (): number => Math.min(process.constrainedMemory() || Infinity, totalmem()) / 3;

/** Unless `memoryBytesMax` is set. It is enough to copy a value of the maximum size several times. */
const defaultBytesMax = (): number => Math.floor(Math.min(512 * mebi, sharedBytesMax()));

/** Of all nodes in this process, because they share its container. */
const running = new Set<ProcessMemory>();

export class ProcessMemory {
  /** Of its latest statement. */
  #bytesMax = 0;
  #defaultBytesMax: number | undefined;
  /** Why it was killed; null if not for its memory. */
  #error: ClusterError | null = null;
  readonly #child: ChildProcess;
  readonly #reports: Socket | undefined;
  #grownBytes = 0;

  constructor(child: ChildProcess) {
    this.#child = child;
    const reports = (this.#reports = (child.stdout ?? undefined) as Socket | undefined);
    let rest = '';
    reports?.unref?.();
    reports
      ?.on('error', () => undefined)
      .on('close', () => running.delete(this))
      .on('data', (chunk: Buffer) => {
        const lines = (rest + chunk.toString()).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) this.#take(line);
      });
  }

  /** The request with its limit. */
  limit(request: Request): Request {
    const { connection } = request;
    if (connection === undefined) return request;
    this.#bytesMax = connection.memoryBytesMax ?? (this.#defaultBytesMax ??= defaultBytesMax());
    return { ...request, connection: { ...connection, memoryBytesMax: this.#bytesMax } };
  }

  /** To be called when the process has exited. @param done gets the error if it was killed for its memory. */
  afterLastReport(done: (error: ClusterError | null) => void): void {
    const reports = this.#reports;
    if (reports === undefined || reports.closed) return done(this.#error);
    reports.once('close', () => done(this.#error)).ref?.();
  }

  #take(report: string): void {
    if (this.#error !== null) return;
    if (report === 'exceeded') return this.#kill(memoryExceeded(this.#bytesMax, 'alone'));
    this.#grownBytes = Number(report) * mebi || 0;
    const all = [...running.add(this)];
    const bytesMax = Math.max(sharedBytesMax(), ...all.map((one) => one.#bytesMax));
    // A single process is within its own limit.
    if (all.length === 1 || all.reduce((sum, one) => sum + one.#grownBytes, 0) <= bytesMax) return;
    const largest = all.reduce((a, b) => (a.#grownBytes < b.#grownBytes ? b : a));
    largest.#kill(memoryExceeded(bytesMax, 'together'));
  }

  #kill(error: ClusterError): void {
    this.#error = error;
    running.delete(this);
    this.#child.kill('SIGKILL');
  }
}
