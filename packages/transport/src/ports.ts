/** The ports of the transport. */
import type {
  AnyLogger,
  Address,
  Clock,
  ClusterError,
  Done,
  Duplex,
  DuplexHandlers,
  DuplexListener,
  Metrics,
  Recording,
  Tracer,
} from '@cluster/core';
import type { MarkShared } from '@cluster/core/support';
import type { Certified } from './peer/lifecycle/protocol.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';

/** A route to a node through another node. */
export interface Relay {
  /** The node that forwards the connection. */
  readonly through: string;
  /** The node that is dialled. */
  readonly to: string;
  /** If true, the relay replaces the direct path. Otherwise it is tried when the direct dial is slow or fails. */
  readonly isPreferred: boolean;
}

/** The address of a node. */
export interface Place extends Address {
  /** An alternative route, used if the `relay` setting is enabled. */
  readonly relay?: Relay | undefined;
}

/** Resolves node IDs to addresses, synchronously. It is asked at every dial, so addresses may change. */
export interface PeerDirectory {
  lookup(nodeId: string): Place | undefined;
  /** Called after each failed dial, so that the next lookup can return another address. */
  missed?(nodeId: string, address: Place): void;
}

/** An encrypted stream whose other end has been asked for a certificate. */
export interface SecureStream extends Duplex {
  /**
   * The identity that a verified chain has proved, or why there is none. The stream is open even then, so that the peer
   * can be told; the engine refuses it.
   */
  readonly certified: Certified;
  /** The SHA-256 fingerprint of the peer's certificate, if known. */
  readonly certificate?: string | undefined;
  /**
   * Bytes that are still buffered; the writer may reuse the memory of the rest. If absent, only `onDrain` shows that the peer reads,
   * and no memory is reused.
   */
  readonly unsentBytes?: number;
  /** `onData` may use its bytes until it returns; then their memory is reused for the next read. Default: false. */
  readonly lendsReads?: boolean;
  /** For an accepted stream: how long ago its TCP connection was accepted, in ms. Default: 0. */
  readonly handshakeMs?: number | undefined;
  /** The relay that carries the stream, if any. */
  readonly relay?: string | undefined;
  /** Called when the peer's certificate is revoked. The owner of the stream sets it, and notifies the peer before closing. */
  onRevoked?: ((refusal: Refusal) => void) | undefined;
}

/** Mutually authenticated streams: TLS 1.3 in production, plain pairs in tests and simulation. */
export interface SecureStreamPort {
  /**
   * `accept` must set `stream.handlers` before it returns. `reject` is called for connections that never became a stream: garbage, a
   * failed TLS handshake, silence, or too many concurrent ones.
   */
  listen(
    local: Address,
    accept: (stream: SecureStream) => void,
    reject: (refusal: Refusal) => void,
    done: Done<DuplexListener>,
  ): void;
  dial(remote: Place, handlers: DuplexHandlers, timeoutMs: number, done: Done<SecureStream>): void;
  /** Ends the dial that was given this callback, and never calls it. Absent: a dial outlives `stop()` until its timeout. */
  cancelDial?(done: Done<SecureStream>): void;
  /** Rejects these certificates from now on, also on open streams; see `revoke` of the transport. */
  revoke?(names: ReadonlySet<string>): void;
}

/** Raw DEFLATE (RFC 1951). It blocks the event loop, so `compressionBytesMax` limits its input. */
export interface Compressor {
  /** Null when it does not fit into `bytesMax`. */
  deflate(bytes: Uint8Array, bytesMax: number): Uint8Array | null;
  /** Null unless the bytes are exactly one complete stream of `length` bytes. It never produces more than that. */
  inflate(bytes: Uint8Array, length: number): Uint8Array | null;
}

/** The dependencies of a transport. */
export interface TransportPorts {
  readonly clock: Clock;
  readonly streams: SecureStreamPort;
  readonly directory: PeerDirectory;
  /** Seed of the jitter and of session ids. */
  readonly seed: number;
  /** Unique to this start of the process: letters, digits, `.`, `_`, `-`. */
  readonly bootId: string;
  /** Runs at the end of the current callback (a microtask): a lone message on an idle transport is sent then. Default: with `defer`. */
  readonly soon?: ((run: () => void) => void) | undefined;
  /** Runs after the current event-loop turn: what is sent within a turn is written together. Default: a timer of 0 ms. */
  readonly defer?: ((run: () => void) => void) | undefined;
  /** A buffer of its own that need not be zeroed; every byte is written before it is used. Default: `new Uint8Array`. */
  readonly allocate?: ((bytes: number) => Uint8Array) | undefined;
  /** Keeps handlers from transferring memory that holds several messages; on Node: `markShared` of `@cluster/core/node`. */
  readonly markShared?: MarkShared | undefined;
  /** Needed where `compression` is on. */
  readonly compressor?: Compressor | undefined;
  /** Called once if the transport stops because of a bug (`TRANSPORT_BUG`). */
  readonly onFailure?: ((error: ClusterError) => void) | undefined;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. `startTransport` provides it. */
  readonly recording?: Recording | undefined;
  /**
   * Whether the trace includes every frame, or only retransmitted and dropped ones. Default: true. `startTransport` defaults to false,
   * because ordinary frames would cost CPU time and evict all other steps from the ring.
   */
  readonly tracesFrames?: boolean | undefined;
}
