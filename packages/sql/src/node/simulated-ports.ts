/**
 * The ports of a database in a simulated process. SQLite and its files are real, but all time is virtual, and nothing completes between two
 * events.
 *
 * Threads and processes run their real code, one whole request per event. Each message is copied, and is delayed by a time that the seed
 * decides. So calls to different threads overtake each other, and a reply may arrive long after its work has become visible to other
 * connections.
 */
import * as fs from 'node:fs';
import type { Clock, Prng, Random, WallClock } from '@cluster/core';
import type { Files, SharedWriterPorts, SqlPorts } from './ports.ts';
import type { DatabaseFile } from './sqlite/driver.ts';
import type { Request, WritersReply, WritersRequest, ThreadData } from './threads/messages.ts';
import type { ThreadPort } from './threads/thread.ts';
import { serve } from './threads/worker/serve.ts';
import { serveWriters } from './threads/worker/serve-writers.ts';
import { systemWorkerPorts } from './threads/worker/system-worker-ports.ts';

/** The process that a database runs in. */
export interface SimulatedHost {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly entropy: Prng;
  isDiskFull(): boolean;
  warn(message: string): void;
}

/** The mean time of a message, of the few that are slow, and of a start. */
const meanMs = { message: 0.05, slowMessage: 5, thread: 10, process: 50 };
const slowShare = 0.03;
/** A shared writer thread stalls before some requests, as if another shard's write were long. Its databases then move. */
const stall = { share: 0.01, meanMs: 200 };

/** The file calls of a simulated process, which are synchronous. A simulated power cut does not reach these files, so none is flushed. */
export const simulatedFiles: Files = {
  open: async (path, flags = 'r', mode) => {
    const fd = fs.openSync(path, flags, mode);
    let isOpen = true;
    return {
      fd,
      read: async (buffer, offset, length, position) => ({
        buffer,
        bytesRead: fs.readSync(fd, buffer, offset, length, position),
      }),
      appendFile: async (bytes) => fs.appendFileSync(fd, bytes),
      stat: async (options) => fs.fstatSync(fd, options),
      truncate: async (length) => fs.ftruncateSync(fd, length),
      sync: async () => undefined,
      datasync: async () => undefined,
      close: async () => {
        if (isOpen) fs.closeSync(fd);
        isOpen = false;
      },
    };
  },
  rm: async (path, options) => fs.rmSync(path, options),
  writeFile: async (path, bytes, { mode }) => fs.writeFileSync(path, bytes, { mode }),
  renameDurably: async (from, to) => fs.renameSync(from, to),
  // Each simulated process has a directory of its own.
  lockFolder: async (path) => {
    fs.mkdirSync(path, { recursive: true });
    return { release: async () => undefined };
  },
};

/** The ports of the databases of one simulated process. */
export class SimulatedPorts implements SqlPorts {
  readonly clock: Clock;
  readonly backgroundClock: Clock;
  readonly wallClock: WallClock;
  readonly random: Random;
  readonly files: Files = simulatedFiles;
  readonly #host: SimulatedHost;
  #connections: DatabaseFile[] = [];

  constructor(host: SimulatedHost) {
    const { clock, entropy, wallClock } = host;
    this.#host = host;
    this.clock = this.backgroundClock = clock;
    this.wallClock = { nowMs: () => Math.floor(wallClock.nowMs()) };
    this.random = {
      u32: () => entropy.u32(),
      bytes: (length) => Uint8Array.from({ length }, () => entropy.u32()),
    };
  }

  connect(...call: Parameters<SqlPorts['connect']>): DatabaseFile {
    const connection = systemWorkerPorts.connect(...call);
    this.#connections = [...this.#connections.filter(({ isOpen }) => isOpen), connection];
    return connection;
  }

  /** Closes the connections that the process has left open at its end. */
  dispose(): void {
    for (const connection of this.#connections.splice(0)) if (connection.isOpen) connection.close();
  }

  freeBytes(): number {
    return this.#host.isDiskFull() ? 0 : 2 ** 36;
  }

  startThread(data: ThreadData): ThreadPort {
    return new SimulatedThread(serve(data, this), isClose, this.#host, meanMs.thread);
  }

  readonly startProcess = (data: ThreadData): ThreadPort => {
    const thread = new SimulatedThread(serve(data, this), isClose, this.#host, meanMs.process);
    return Object.assign(thread, { kill: () => thread.terminate({ id: 0, call: 'close', args: [] }) });
  };

  readonly sharedWriters: SharedWriterPorts = {
    cores: 2,
    dedicatedMax: 0,
    startThread: (data) =>
      new SimulatedThread<WritersRequest, WritersReply>(
        serveWriters(data, this),
        ({ kind }) => kind === 'exit',
        this.#host,
        meanMs.thread,
        stall.share,
      ),
  };

  afterCallback(run: () => void): void {
    this.clock.setTimer(0, run);
  }

  afterTurn(run: () => void): void {
    this.clock.setTimer(0, run);
  }

  diskReads(): number {
    return 0;
  }

  warn(message: string): void {
    this.#host.warn(message);
  }
}

/** One direction between two threads. It keeps the order of its messages. */
class Channel {
  readonly #host: SimulatedHost;
  readonly #queue: (() => void)[] = [];
  #readyMs: number;

  constructor(host: SimulatedHost, startMs = 0) {
    this.#host = host;
    this.#readyMs = host.clock.nowMs() + startMs;
  }

  send(deliver: () => void, stallMs = 0): void {
    const { clock, entropy } = this.#host;
    const delayMs = entropy.exponential(entropy.chance(slowShare) ? meanMs.slowMessage : meanMs.message);
    this.#readyMs = Math.max(this.#readyMs, clock.nowMs() + delayMs) + stallMs;
    this.#queue.push(deliver);
    clock.setTimer(this.#readyMs - clock.nowMs(), () => this.#queue.shift()?.());
  }
}

const isClose = ({ call }: Request): boolean => call === 'close';

class SimulatedThread<Sent, Received> implements ThreadPort<Sent, Received> {
  readonly #handle: (request: Sent) => Received;
  readonly #isLast: (request: Sent) => boolean;
  readonly #entropy: Prng;
  readonly #stallShare: number;
  readonly #requests: Channel;
  readonly #replies: Channel;
  readonly #listeners = new Map<string, readonly ((reply?: Received) => void)[]>();
  #hasExited = false;

  constructor(
    handle: (request: Sent) => Received,
    isLast: (request: Sent) => boolean,
    host: SimulatedHost,
    meanStartMs: number,
    stallShare = 0,
  ) {
    this.#handle = handle;
    this.#isLast = isLast;
    this.#entropy = host.entropy;
    this.#stallShare = stallShare;
    this.#requests = new Channel(host, host.entropy.exponential(meanStartMs));
    this.#replies = new Channel(host);
  }

  postMessage(sent: Sent): void {
    const request = structuredClone(sent);
    const stalls = this.#stallShare > 0 && this.#entropy.chance(this.#stallShare);
    this.#requests.send(
      () => {
        if (this.#hasExited) return;
        const reply = structuredClone(this.#handle(request));
        this.#replies.send(() => this.#emit('message', reply));
        if (this.#isLast(request)) this.#exit();
      },
      stalls ? this.#entropy.exponential(stall.meanMs) : 0,
    );
  }

  /** Ends it between two requests, and drops those that wait. */
  terminate(last: Sent): void {
    if (this.#hasExited) return;
    this.#handle(last);
    this.#exit();
  }

  on(event: string, listener: (given: never) => void): void {
    this.#listeners.set(event, [...(this.#listeners.get(event) ?? []), listener as () => void]);
  }

  ref(): void {}

  unref(): void {}

  #exit(): void {
    this.#hasExited = true;
    this.#replies.send(() => this.#emit('exit'));
  }

  #emit(event: string, reply?: Received): void {
    for (const listener of this.#listeners.get(event) ?? []) listener(reply);
  }
}
