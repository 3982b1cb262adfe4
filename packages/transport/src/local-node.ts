/**
 * What all parts of a node's transport share: its settings, ports, counters, memory and handlers, and the core that decides
 * about connections.
 */
import { type ClusterError, type Clock, Driver } from '@cluster/core';
import { type DueTimes, guardedLogger, type TraceView } from '@cluster/core/support';
import type { AdmissionPolicy } from './admission.ts';
import { PayloadPool } from './buffers.ts';
import {
  capabilitiesOf,
  compressionUse,
  type TransportConfig,
  parseTransportConfig,
  bulkUse,
  type Use,
} from './config.ts';
import { guardDirectory } from './directory.ts';
import { Drain } from './drain.ts';
import type { TransportConfigInput } from './generated/options.ts';
import { type EngineHandler, Handlers } from './handlers.ts';
import { EventLog } from './logs.ts';
import { TransportMetrics } from './metrics.ts';
import { callDeadlines, type Expiring } from './peer/call-deadlines.ts';
import { Compression } from './peer/compression.ts';
import { limitsOf, type PeerLimits } from './wire/messages.ts';
import { peerOf } from './peer/lifecycle/identity.ts';
import type { TransportEffect, TransportInput } from './peer/lifecycle/protocol.ts';
import { TransportCore } from './peer/lifecycle/transport-core.ts';
import type { PeerDirectory, TransportPorts } from './ports.ts';

/** How long a closing connection may take to send its last frames. */
export const lingerMs = 1000;

export class LocalNode {
  readonly config: TransportConfig;
  /** The limits that this node announces to its peers. */
  readonly limits: PeerLimits;
  readonly ports: TransportPorts;
  readonly directory: PeerDirectory;
  readonly clock: Clock;
  readonly metrics: TransportMetrics;
  readonly log: EventLog;
  readonly handlers: Handlers<EngineHandler>;
  readonly payloads: PayloadPool;
  readonly compression: Compression;
  readonly deadlines: DueTimes<Expiring>;
  readonly bulkUse: Use;
  readonly core: TransportCore;
  readonly #driver: Driver<TransportInput, TransportEffect>;
  /** A trace is being recorded. It includes retransmitted and dropped frames. */
  readonly isRecorded: boolean;
  /** The trace has all other frames, too. */
  readonly tracesFrames: boolean;
  /** The peers that may have changed since the trace last showed them. */
  readonly touched = new Set<string>();
  admission: AdmissionPolicy | null = null;
  phase: 'running' | 'draining' | 'closed' = 'running';
  streamsCreated = 0;
  readonly drain = new Drain();
  readonly #closing = new AbortController();

  /**
   * @param execute executes the core's effects.
   * @param view what a trace shows of these peers; null: of all peers.
   * @throws ClusterError `TRANSPORT_CONFIG_INVALID`.
   */
  constructor(
    config: TransportConfigInput,
    ports: TransportPorts,
    execute: (effect: TransportEffect) => void,
    onBug: (error: unknown) => void,
    view: (peers: readonly string[] | null) => TraceView,
  ) {
    this.config = parseTransportConfig(config);
    this.limits = limitsOf(this.config);
    this.ports = ports;
    const logger = guardedLogger(ports.logger);
    this.directory = guardDirectory(ports.directory, logger);
    this.clock = ports.clock;
    this.metrics = new TransportMetrics(ports.metrics);
    this.log = new EventLog(ports.clock, this.metrics, logger);
    this.handlers = new Handlers(this.config, logger);
    this.payloads = new PayloadPool(ports.allocate);
    this.compression = new Compression(
      compressionUse(this.config),
      this.config,
      ports.compressor,
      this.metrics,
    );
    this.deadlines = callDeadlines(ports);
    this.bulkUse = bulkUse(this.config);
    this.isRecorded = ports.tracer !== undefined;
    this.tracesFrames = this.isRecorded && ports.tracesFrames !== false;
    this.core = new TransportCore({
      ...this.config,
      seed: ports.seed,
      bootId: ports.bootId,
      capabilities: capabilitiesOf(this.bulkUse, this.compression.use),
      limits: this.limits,
      lingerMs,
      yieldTimeoutMs: 1000,
    });
    this.#driver = new Driver({
      node: this.config.nodeId,
      name: 'transport',
      core: this.core,
      clock: ports.clock,
      tracer: ports.tracer,
      execute,
      onBug,
      completions: {
        DIALLED: ['dial', 'connection'],
        DIAL_FAILED: ['dial', 'connection'],
        HELLO_ACK: ['sendHello', 'connection'],
        REFUSED: [['sendHello', 'sendHelloAck'], 'connection'],
        DRAINED: ['drain', 'connection'],
      },
      view: (changed) => {
        const touched = [...this.touched];
        this.touched.clear();
        return view(changed === null ? null : touched);
      },
    });
  }

  /** Aborts when the transport closes. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Passes an input to the core. */
  dispatch(input: TransportInput): void {
    this.#driver.dispatch(input);
  }

  stop(): void {
    this.phase = 'closed';
    this.drain.stop();
    this.#driver.stop();
    this.deadlines.clear();
    this.#closing.abort();
  }

  /** Whether the directory has an address for a peer. @param key the key of one of its connections. */
  isListed(key: string): boolean {
    return this.directory.lookup(peerOf(key)) !== undefined;
  }

  /**
   * Counts a failed call, unless the peer's handler responded with an error or the caller cancelled: those are not delivery
   * failures.
   */
  countFailure({ code }: ClusterError): void {
    if (code !== 'TRANSPORT_REMOTE_ERROR' && code !== 'TRANSPORT_ABORTED') this.metrics.failedSends.add();
  }
}
