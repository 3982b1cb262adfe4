/** Serves the traces of this node in chunks, and relays the requests of `cluster trace` to its peers. It needs no Raft group. */
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Recording } from '@cluster/core';
import { fromDiskFailure, gzipTrace, systemWallClock } from '@cluster/core/node';
import type { ManagerConfig } from '../../config.ts';
import { managerError } from '../../errors.ts';
import { controlMessages } from '../../messaging/control-messages.ts';
import { handleControl, requestControl, settled, unwrap } from '../../messaging/control.ts';
import type { MessengerComponent } from '../../messaging/ports.ts';
import { savedTraces, traceDirectoryOf } from './saved-traces.ts';
import { parseTraceNames, traceFileName } from './trace-name.ts';

export interface TraceRequest {
  /** Null: capture the live trace, and list all files. */
  readonly file: string | null;
  readonly offset: number;
}

export interface TraceResponse {
  readonly files: readonly string[];
  /** Empty at the end of the file. */
  readonly payload: Uint8Array;
}

export interface TraceServiceOptions {
  readonly nodeId: string;
  readonly bootId: string;
  readonly config: Pick<ManagerConfig, 'dataDir' | 'messaging'>;
  readonly recording: Recording;
}

const chunkBytesMax = 256 * 1024;
/** How many live traces wait for their readers, and for how long. */
const capturesMax = 4;
const captureMs = 300_000;

export class TraceService {
  readonly #options: TraceServiceOptions;
  /** By file name. */
  readonly #captures = new Map<string, Uint8Array>();
  #capturing: Promise<readonly string[]> | null = null;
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

  /** This node responds even while it starts. */
  async request(nodeId: string, request: TraceRequest, timeoutMs: number): Promise<TraceResponse> {
    if (nodeId === this.#options.nodeId) return this.#respond(request);
    if (this.#messenger === null) throw managerError('MANAGER_NOT_RUNNING', 'The transport is not open.');
    const options = { timeoutMs, failFast: true };
    return unwrap(await requestControl(this.#messenger, nodeId, controlMessages.trace, request, options));
  }

  async #respond({ file, offset }: TraceRequest): Promise<TraceResponse> {
    if (file !== null) return { files: [], payload: await this.#read(file, offset) };
    const live = await (this.#capturing ??= this.#capture().finally(() => (this.#capturing = null)));
    return { files: [...this.#savedFiles(), ...live], payload: new Uint8Array(0) };
  }

  #savedFiles(): readonly string[] {
    const { dataDir } = this.#options.config;
    try {
      return dataDir === undefined ? [] : savedTraces(dataDir).map(({ file }) => file);
    } catch {
      // The live trace is needed most when the disk has failed.
      return [];
    }
  }

  /** @returns the name of the live trace; none if tracing is disabled. */
  async #capture(): Promise<readonly string[]> {
    const { bootId, recording } = this.#options;
    if (recording.redacted === undefined) return [];
    const captures = this.#captures;
    const file = traceFileName(systemWallClock.nowMs(), 'live', bootId);
    captures.set(file, await gzipTrace(recording.redacted()));
    for (const old of [...captures.keys()].slice(0, -capturesMax)) captures.delete(old);
    setTimeout(() => captures.delete(file), captureMs).unref();
    return [file];
  }

  async #read(file: string, start: number): Promise<Uint8Array> {
    const { dataDir, messaging } = this.#options.config;
    const messageBytesMax = Number(messaging['messageBytesMax'] ?? Infinity);
    const end = start + Math.min(chunkBytesMax, Math.floor(messageBytesMax / 2));
    const captured = this.#captures.get(file);
    if (captured !== undefined) return captured.subarray(start, end);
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
