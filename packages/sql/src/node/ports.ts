/**
 * What a database takes from its host. `system-ports.ts` binds these to Node, and the simulation to virtual time, where a seed also orders
 * the messages between threads. Synchronous file calls need no port: SQLite reads the same files, and they cannot reorder events.
 */
import type { BigIntStats, OpenMode } from 'node:fs';
import type { Clock, Random } from '@cluster/core';
import type { FolderLock, FolderLockOptions } from '@cluster/core/node/support';
import type { WritersReply, WritersRequest, WritersData, ThreadData } from './threads/messages.ts';
import type { ThreadPort } from './threads/thread.ts';
import type { WorkerPorts } from './worker-ports.ts';

/** The ports of the main thread. */
export interface SqlPorts extends WorkerPorts {
  readonly clock: Clock;
  /** The same time, with timers that do not keep the process alive. */
  readonly backgroundClock: Clock;
  readonly random: Random;
  readonly files: Files;
  startThread(data: ThreadData): ThreadPort;
  /**
   * Starts a thread that can be killed inside a statement. Null if there is none: then writes get no dry run, and threads run every query,
   * however long it takes.
   */
  readonly startProcess: ((data: ThreadData) => ThreadPort) | null;
  /** Null without worker threads. */
  readonly sharedWriters: SharedWriterPorts | null;
  /** Runs a function when the current callback has returned, before any I/O. */
  afterCallback(run: () => void): void;
  /** Runs a function after the I/O of this event loop turn. */
  afterTurn(run: () => void): void;
  /** How often this process has read from a disk, and not from its cache. */
  diskReads(): number;
  warn(message: string, code: string): void;
}

/** See `writer-pool.ts`. */
export interface SharedWriterPorts {
  readonly cores: number;
  /** So many shards of a node have a writer thread of their own. */
  readonly dedicatedMax: number;
  startThread(data: WritersData): ThreadPort<WritersRequest, WritersReply>;
}

/** The asynchronous file calls, as in `node:fs/promises` and `@cluster/core/node`. */
export interface Files {
  open(path: string, flags?: OpenMode, mode?: number): Promise<OpenFile>;
  rm(path: string, options: { force: true; recursive?: true; maxRetries?: number }): Promise<void>;
  writeFile(path: string, bytes: Uint8Array, options: { mode: number; flush: true }): Promise<void>;
  renameDurably(from: string, to: string): Promise<void>;
  lockFolder(path: string, options: FolderLockOptions): Promise<FolderLock>;
}

/** The part of a `FileHandle` that a database uses. */
export interface OpenFile {
  readonly fd: number;
  read(buffer: Buffer, offset: number, length: number, position: number): Promise<{ buffer: Buffer }>;
  appendFile(bytes: Uint8Array): Promise<void>;
  stat(options: { bigint: true }): Promise<BigIntStats>;
  truncate(length: number): Promise<void>;
  sync(): Promise<void>;
  datasync(): Promise<void>;
  close(): Promise<void>;
}

export const sleep = (clock: Clock, delayMs: number): Promise<void> =>
  new Promise((resolve) => void clock.setTimer(delayMs, resolve));

/** An ID that cannot be guessed. */
export const randomId = (random: Random): string => Buffer.from(random.bytes(16)).toString('hex');
