/** Serves the traces of this node in chunks, and relays the requests of `cluster trace` to its peers. It needs no Raft group. */
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Recording } from '@cluster/core';
import { systemWallClock } from '@cluster/core/node';
import { fromDiskFailure, gzipTrace } from '@cluster/core/node/support';
import type { ManagerConfig } from '../../base/config.ts';
import { managerError } from '../../base/errors.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { handleControl, requestControl, settled, unwrap } from '../../network/messaging/control.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import { savedTraces, traceDirectoryOf } from './saved-traces.ts';
import { parseTraceNames, traceFileName } from './trace-name.ts';

export interface TraceRequest {
  /** Null: capture the live trace, and list all files. */
  readonly file: string | null;
  readonly offset: number;
}

export interface TraceResponse {
  readonly files: readonly string[];
  /** The trace is still being encoded: repeat the request. On an overloaded node, that takes longer than a timeout. */
  readonly isPending: boolean;
  /** Empty at the end of the file. */
  readonly payload: Uint8Array;
}

export interface TraceServiceOptions {
  readonly nodeId: string;
  readonly bootId: string;
  readonly config: Pick<ManagerConfig, 'dataDir' | 'messaging'>;
  readonly recording: Recording;
}

const nothing: TraceResponse = { files: [], isPending: false, payload: new Uint8Array(0) };
const pendingMs = 250;
const chunkBytesMax = 256 * 1024;
/** How many live traces wait for their readers, and for how long. */
const capturesMax = 4;
const captureMs = 300_000;

export class TraceService {
  readonly #options: TraceServiceOptions;
  /** By file name. */
  readonly #captures = new Map<string, Promise<Uint8Array>>();
  /** The file that is being encoded. Concurrent commands share it. */
  #capturing: string | null = null;
  #messenger: MessengerComponent | null = null;

  constructor(options: TraceServiceOptions) {
    this.#options = options;
  }

  serve(messenger: MessengerComponent): void {
    this.#messenger = messenger;
    handleControl(messenger, controlMessages.trace, (request) =>
      settled(this.#options.nodeId, () => this.#respond(request)),
    );
  }

  /** What the traces of this node have in place of a name. */
  hash(name: string): string {
    const { hash } = this.#options.recording;
    if (hash === undefined)
      throw managerError('MANAGER_ARGUMENT_INVALID', 'This node records no trace, because trace.steps is 0.');
    return hash(name);
  }

  /** This node responds even while it starts. */
  async request(nodeId: string, request: TraceRequest, timeoutMs: number): Promise<TraceResponse> {
    if (nodeId === this.#options.nodeId) return this.#respond(request);
    if (this.#messenger === null) throw managerError('MANAGER_NOT_RUNNING', 'The transport is not open.');
    const options = { timeoutMs, failFast: true };
    return unwrap(await requestControl(this.#messenger, nodeId, controlMessages.trace, request, options));
  }

  async #respond({ file, offset }: TraceRequest): Promise<TraceResponse> {
    if (file === null) return { ...nothing, files: [...this.#capture(), ...(await this.#savedFiles())] };
    const payload = await this.#read(file, offset);
    return payload === undefined ? { ...nothing, isPending: true } : { ...nothing, payload };
  }

  async #savedFiles(): Promise<readonly string[]> {
    const { dataDir } = this.#options.config;
    try {
      return dataDir === undefined ? [] : (await savedTraces(dataDir)).map(({ file }) => file);
    } catch {
      // The live trace is needed most when the disk has failed.
      return [];
    }
  }

  /** @returns the name of the live trace; none if tracing is disabled. */
  #capture(): readonly string[] {
    const { bootId, recording } = this.#options;
    if (recording.redacted === undefined) return [];
    if (this.#capturing !== null) return [this.#capturing];
    const captures = this.#captures;
    const file = traceFileName(systemWallClock.nowMs(), 'live', bootId);
    const bytes = gzipTrace(recording.redacted());
    this.#capturing = file;
    captures.set(file, bytes);
    for (const old of [...captures.keys()].slice(0, -capturesMax)) captures.delete(old);
    const finished = (): void => {
      this.#capturing = null;
      setTimeout(() => captures.delete(file), captureMs).unref();
    };
    bytes.then(finished, finished);
    return [file];
  }

  /** @returns undefined while the file is being encoded. */
  async #read(file: string, start: number): Promise<Uint8Array | undefined> {
    const { dataDir, messaging } = this.#options.config;
    const messageBytesMax = Number(messaging['messageBytesMax'] ?? Infinity);
    const end = start + Math.min(chunkBytesMax, Math.floor(messageBytesMax / 2));
    const captured = this.#captures.get(file);
    if (captured !== undefined)
      return (await Promise.race([captured, sleep(pendingMs, undefined)]))?.subarray(start, end);
    // The pattern of the names keeps a request inside the directory.
    const [name] = parseTraceNames([file]);
    if (dataDir === undefined || name === undefined || name.kind === 'live')
      throw managerError('MANAGER_ARGUMENT_INVALID', `This node has no trace named ${file}.`);
    const path = join(traceDirectoryOf(dataDir), file);
    return buffer(createReadStream(path, { start, end: end - 1 })).catch((error: unknown) => {
      throw fromDiskFailure(error, `Cannot read ${path}`);
    });
  }
}
