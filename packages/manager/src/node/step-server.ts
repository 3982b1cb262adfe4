/**
 * Shows the steps of this node while it runs, to readers that know its address. It sends one answer without an end, with the lines of a
 * trace, so `curl` can write a trace, too.
 *
 * It only listens on 127.0.0.1. But a web page can send requests there as well, from the browser of a user of this machine. So the address
 * has a token, and pages from a server are refused: by their origin, and by the requested host name, which a forged DNS answer may lead
 * here.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  type Clock,
  describeError,
  encodeTraceRecord,
  type Logger,
  type RingRecorder,
  type TimerHandle,
  traceFormat,
  type Tracer,
  traceVersion,
} from '@cluster/core';
import { shownState } from '../debug/shown-state.ts';
import { StepReader } from './step-reader.ts';

export interface StepServerOptions {
  readonly ring: RingRecorder;
  readonly tracer: Tracer;
  readonly wallMs: () => number;
  readonly nodeId: string;
  /** For the header of the trace. */
  readonly versions: Readonly<Record<string, string>>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const readersMax = 4;
const connectionsMax = 16;
const everyMs = 100;
/** Processor time per 100 ms for all readers together: watching a node takes little from its work, however busy it is. */
const budgetMs = 4;
const stalledMsMax = 10_000;
/** Processor time per second for checkpoints. A node that needs more makes one every 2, 4, 8, … seconds. */
const stateBudgetMs = 10;

interface Reader {
  readonly steps: StepReader;
  readonly response: ServerResponse;
  /** When the reader stopped reading; null while it reads. */
  stalledSinceMs: number | null;
}

export class StepServer {
  readonly #options: StepServerOptions;
  readonly #token = randomBytes(24).toString('base64url');
  readonly #readers = new Set<Reader>();
  #server: Server | null = null;
  #timer: TimerHandle | null = null;
  #stateTimer: TimerHandle | null = null;

  constructor(options: StepServerOptions) {
    this.#options = options;
  }

  /** The address with the token; null while the server is closed. */
  get url(): string | null {
    const address = this.#server?.address() as AddressInfo | null | undefined;
    return address ? `http://127.0.0.1:${address.port}/steps?token=${this.#token}` : null;
  }

  async open(): Promise<void> {
    const server = createServer({ headersTimeout: 5000, requestTimeout: 5000 }, (request, response) =>
      this.#answer(request, response),
    );
    server.maxConnections = connectionsMax;
    await new Promise<void>((resolve, reject) => {
      // The listener stays: later, the process may have no file descriptor left for a reader, which must not end the node.
      server.on('error', reject).listen({ port: 0, host: '127.0.0.1', exclusive: true }, resolve);
    });
    this.#server = server;
  }

  async close(): Promise<void> {
    const server = this.#server;
    if (server === null) return;
    this.#server = null;
    this.#timer?.cancel();
    this.#stateTimer?.cancel();
    // The last steps of a node are the most interesting ones when it stops.
    for (const reader of this.#readers) {
      this.#serve(reader, budgetMs);
      reader.response.end();
    }
    this.#readers.clear();
    const closed = new Promise<void>((resolve) => {
      server.close(() => resolve());
    });
    const timer = this.#options.clock.setTimer(everyMs, () => server.closeAllConnections());
    await closed;
    timer.cancel();
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { origin } = request.headers;
    // The origin of a page that was opened from a file.
    if (origin === 'null') response.setHeader('access-control-allow-origin', 'null');
    response.setHeader('cache-control', 'no-store');
    response.setHeader('x-content-type-options', 'nosniff');
    const refusal = this.#refusalOf(request);
    if (refusal !== null) {
      const [status, why] = refusal;
      response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8', connection: 'close' });
      response.end(`${why}\n`);
      return;
    }
    const { ring, tracer, nodeId, versions, clock } = this.#options;
    const steps = new StepReader({ ring, tracer, nowMs: () => clock.nowMs() });
    const reader: Reader = { steps, response, stalledSinceMs: null };
    this.#readers.add(reader);
    response.on('close', () => this.#readers.delete(reader));
    response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' });
    response.write(
      encodeTraceRecord({
        kind: 'header',
        format: traceFormat,
        version: traceVersion,
        versions,
        // Settings hold keys and passwords, also of other programs.
        config: {},
        note: `live node ${nodeId}`,
      }),
    );
    if (this.#readers.size > 1) return;
    this.#serveLater();
    this.#sendStateLater(1000);
  }

  #refusalOf({ method, url = '', headers }: IncomingMessage): readonly [number, string] | null {
    if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(headers.host ?? ''))
      return [403, 'Ask for 127.0.0.1: another name is refused.'];
    if (headers.origin !== undefined && headers.origin !== 'null')
      return [403, 'A page from a server may not read this. Open the lab from its file.'];
    if (method !== 'GET') return [405, 'Steps can only be read, with GET.'];
    const [path, query] = url.split('?');
    if (path !== '/steps') return [404, 'Only /steps is here.'];
    if (!this.#isToken(new URLSearchParams(query).get('token') ?? ''))
      return [
        401,
        'The token is missing or wrong. It is in the address that the node gives, and new after each start.',
      ];
    return this.#readers.size < readersMax ? null : [503, `${readersMax} readers are watching already.`];
  }

  #isToken(given: string): boolean {
    const [a, b] = [Buffer.from(given), Buffer.from(this.#token)];
    return a.length === b.length && timingSafeEqual(a, b);
  }

  #serveLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(everyMs, () => {
      for (const reader of this.#readers) this.#serve(reader, budgetMs / this.#readers.size);
      if (this.#readers.size > 0 && this.#server !== null) this.#serveLater();
    });
  }

  /** All nodes do it at the same moment of their wall clocks, so that their checkpoints fit together. */
  #sendStateLater(periodMs: number, tookBeforeMs = 0): void {
    const { clock, logger, nodeId, tracer, wallMs } = this.#options;
    this.#stateTimer?.cancel();
    // The timer may fire just before that moment.
    const dueMs = Math.ceil((wallMs() + everyMs) / periodMs) * periodMs;
    this.#stateTimer = clock.setTimer(dueMs - wallMs(), () => {
      if (this.#readers.size === 0) return;
      const beganMs = clock.nowMs();
      try {
        const line = encodeTraceRecord(shownState(tracer, nodeId, wallMs()));
        for (const { response } of this.#readers) response.write(line);
      } catch (error) {
        logger.log('error', `the state of the node cannot be shown: ${describeError(error)}`);
      }
      const tookMs = clock.nowMs() - beganMs;
      // A single slow one may have met a pause of the process.
      const doublings = Math.ceil(Math.log2(Math.min(tookMs, tookBeforeMs) / stateBudgetMs));
      this.#sendStateLater(1000 * 2 ** Math.max(0, doublings), tookMs);
    });
  }

  #serve(reader: Reader, forMs: number): void {
    const { steps, response } = reader;
    const { clock, logger } = this.#options;
    if (!response.writableNeedDrain) {
      reader.stalledSinceMs = null;
      try {
        const text = steps.read(forMs);
        if (text !== '') response.write(text);
      } catch (error) {
        // A reader must not be able to end the node, whatever a step contains.
        logger.log('error', `a step cannot be shown: ${describeError(error)}`);
        this.#cutOff(reader);
      }
      return;
    }
    reader.stalledSinceMs ??= clock.nowMs();
    if (clock.nowMs() - reader.stalledSinceMs < stalledMsMax) return;
    logger.log(
      'warn',
      `a reader of the steps was cut off: it took nothing for 10 s, and missed ${steps.missed}`,
    );
    this.#cutOff(reader);
  }

  #cutOff(reader: Reader): void {
    this.#readers.delete(reader);
    reader.response.destroy();
  }
}
