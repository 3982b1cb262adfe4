/** What the transport needs from outside. */
import type {
  Address,
  Clock,
  ClusterError,
  Done,
  Duplex,
  DuplexHandlers,
  DuplexListener,
  Logger,
  MarkShared,
  Metrics,
  Recording,
  Tracer,
} from '@cluster/core';
import type { Certified } from './peer/lifecycle/protocol.ts';
import type { Refusal } from './peer/lifecycle/refusal.ts';

/** A way to a node over another one. */
export interface Relay {
  /** The node that passes bytes on. */
  readonly through: string;
  /** The node that is dialled. */
  readonly to: string;
  /** Use it instead of the direct path; else only when that does not answer soon. */
  readonly isPreferred: boolean;
}

/** Where a node listens. */
export interface Place extends Address {
  /** Another way to the node, for transports whose setting `relay` is on. */
  readonly relay?: Relay | undefined;
}

/** Where nodes listen. Asked at every dial, so addresses may change. */
export interface PeerDirectory {
  lookup(nodeId: string): Place | undefined;
  /** Told of each dial that did not find the node at an address, so that the next one may go to another. */
  missed?(nodeId: string, address: Place): void;
}

/** An encrypted stream whose other end has been asked for a certificate. */
export interface SecureStream extends Duplex {
  /**
   * The identity that a verified chain has proved, or why there is none. The stream is open even then, so that the peer
   * can be told; the engine refuses it.
   */
  readonly certified: Certified;
  /** Of the certificate that the peer has shown: its SHA-256 fingerprint, if the stream knows one. */
  readonly certificate?: string | undefined;
  /**
   * Bytes that were written and have not left; the writer may reuse the memory of those that have. Default: unknown. Then only `onDrain` shows that the peer reads, and no memory is reused.
   */
  readonly unsentBytes?: number;
  /** `onData` may use its bytes until it returns; then their memory is read into again. Default: false. */
  readonly lendsReads?: boolean;
  /** The node over which it goes; absent: none. */
  readonly relay?: string | undefined;
  /** Called when the peer's certificate is not accepted any more. The user of the stream sets it, tells the peer, and closes. */
  onRevoked?: ((refusal: Refusal) => void) | undefined;
}

/** Mutually authenticated streams: TLS 1.3 in production, plain pairs in tests and simulation. */
export interface SecureStreamPort {
  /**
   * `accept` must set `stream.handlers` before it returns. `reject` is told of connections that never became a stream: garbage,
   * a failed TLS handshake, silence, too many at once.
   */
  listen(
    local: Address,
    accept: (stream: SecureStream) => void,
    reject: (refusal: Refusal) => void,
    done: Done<DuplexListener>,
  ): void;
  dial(remote: Place, handlers: DuplexHandlers, timeoutMs: number, done: Done<SecureStream>): void;
  /** Refuses these certificates from now on, also on open streams; see `revoke` of the transport. */
  revoke?(names: ReadonlySet<string>): void;
}

/** Raw DEFLATE (RFC 1951). It occupies the process for as long as it takes: configuration bounds what it is given. */
export interface Compressor {
  /** Null when it does not fit into `bytesMax`. */
  deflate(bytes: Uint8Array, bytesMax: number): Uint8Array | null;
  /** Null unless the bytes are one whole stream of `length` bytes and nothing else. It never makes more than that. */
  inflate(bytes: Uint8Array, length: number): Uint8Array | null;
}

/** What a transport needs from outside. */
export interface TransportPorts {
  readonly clock: Clock;
  readonly streams: SecureStreamPort;
  readonly directory: PeerDirectory;
  /** Seed of the jitter and of session ids. */
  readonly seed: number;
  /** Unique to this start of the process: letters, digits, `.`, `_`, `-`. */
  readonly bootId: string;
  /** Runs at the end of the current callback (a microtask): a lone message for an idle transport leaves then. Default: with `defer`. */
  readonly soon?: (run: () => void) => void;
  /** Runs after the current turn: what is sent within a turn is written together. Default: a timer of 0 ms. */
  readonly defer?: (run: () => void) => void;
  /** A buffer of its own that need not be zeroed; every byte is written before it is used. Default: `new Uint8Array`. */
  readonly allocate?: (bytes: number) => Uint8Array;
  /** Keeps handlers from transferring memory that holds several messages; on Node: `markShared` of `@cluster/core/node`. */
  readonly markShared?: MarkShared;
  /** Needed where `compression` is on. */
  readonly compressor?: Compressor | undefined;
  /** Called once when the transport has stopped by itself, on a bug (`TRANSPORT_BUG`). */
  readonly onFailure?: ((error: ClusterError) => void) | undefined;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. `startTransport` provides it. */
  readonly recording?: Recording | undefined;
  /**
   * Whether a trace has every frame that is sent, received and acknowledged, and not only those that are sent again or given up. Default: yes.
   * `startTransport` says no: a live node always records its last steps, and the usual frames would cost it time and push out everything else.
   */
  readonly tracesFrames?: boolean | undefined;
}
