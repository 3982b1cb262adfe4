/** The ports of membership, besides those of `@cluster/core`. */
import type {
  AnyLogger,
  Address,
  Clock,
  ClusterError,
  DatagramPort,
  Done,
  DuplexPort,
  Metrics,
  Recording,
  Tracer,
} from '@cluster/core';
import type { SavedPeer } from './member.ts';
import type { Tags } from './wire/meta.ts';

/** The keys of a cipher, which can be changed while it is in use. */
export interface Keys {
  /** The first key encrypts. */
  list(): readonly Uint8Array[];
  /** This method and the next two return null, or why the change was refused. A refused change has no effect. */
  install(key: Uint8Array): string | null;
  use(key: Uint8Array): string | null;
  remove(key: Uint8Array): string | null;
}

/** Encrypts messages with the first key, and decrypts them with any installed key. */
export interface PacketCipher {
  /** Bytes that encryption adds. */
  readonly overheadBytes: number;
  /** @param aad additional authenticated data. */
  seal(plain: Uint8Array, aad: Uint8Array): Uint8Array;
  /** Null if no key decrypts it. */
  open(sealed: Uint8Array, aad: Uint8Array): Uint8Array | null;
  /** Present when the keys can be changed. */
  readonly keys?: Keys | undefined;
}

/**
 * Stores the highest incarnation that this node may have used, so that it starts above it after a restart. Without a store, a
 * restarted node starts at 1. Other members accept it only after it has learned of its old record and refuted that.
 */
export interface IncarnationStore {
  /** 0 when nothing is stored yet. */
  load(done: Done<number>): void;
  /** Durable when `done` is called. */
  store(incarnation: number, done: Done<void>): void;
}

/** Stores the other members, alive and failed, so that a restarted member finds its pool without seeds. */
export interface PeerStore {
  /** Empty when there are none yet. */
  load(done: Done<readonly SavedPeer[]>): void;
  /** Replaces the stored members. They are durable when `done` is called. */
  store(peers: readonly SavedPeer[], done: Done<void>): void;
}

/** The gossip keys after a change. */
export interface SavedKeys {
  /**
   * Checksum of the keys that were configured at the time. If different keys are configured at the next start, those take
   * precedence.
   */
  readonly configured: number;
  /** In base64; the first one encrypts. */
  readonly keys: readonly string[];
}

/** Stores gossip keys that were changed at run time. Anyone who can read the store can join the pool: protect it like the keys. */
export interface KeyStore {
  /** Null when there are none yet. */
  load(done: Done<SavedKeys | null>): void;
  /** Durable when `done` is called. */
  store(keys: SavedKeys, done: Done<void>): void;
}

/** Turns the host name of a seed into IP addresses. */
export interface NameResolver {
  resolve(host: string, done: Done<readonly string[]>): void;
}

/** A member as it announces itself, before it is admitted. */
export interface Candidate {
  readonly name: string;
  readonly address: Address;
  readonly tags: Tags;
}

/**
 * Hooks by which the application admits or refuses members. They are called often, so they must be quick, and they must not call this
 * member. A hook that throws or returns a promise refuses. All members of a pool should decide alike, or they will know different members.
 */
export interface Admission {
  /** Called for each claim that a member is alive, whether the member is known or not. False: the claim is ignored. */
  admits?(candidate: Candidate): boolean;
  /** Called for each push/pull, with the members that are alive for the other side. False: the whole exchange is refused. */
  admitsMerge?(
    candidates: readonly Candidate[],
    exchange: { readonly from: Address; readonly join: boolean },
  ): boolean;
}

/** The application's own layer in place of Serf's, which is then off. Its payloads are opaque to membership. */
export interface SwimDelegate {
  /** State added to a push/pull exchange. */
  localState?(join: boolean): Uint8Array;
  mergeRemoteState?(state: Uint8Array, join: boolean): void;
  onUserMessage?(payload: Uint8Array, from: Address): void;
}

/** The ports of a member. */
export interface SwimPorts {
  readonly clock: Clock;
  readonly datagrams: DatagramPort;
  readonly streams: DuplexPort;
  /** Seeds every random choice; a different one for each start. */
  readonly seed: number;
  /** How late this process has recently handled its timers. While it is late during a burst of updates, it gossips and probes more slowly. Default: 0. */
  readonly lagMs?: (() => number) | undefined;
  readonly cipher?: PacketCipher | undefined;
  /** Without it, seeds must be IP addresses or names that `streams` resolves itself. */
  readonly resolver?: NameResolver | undefined;
  readonly incarnations?: IncarnationStore | undefined;
  readonly peers?: PeerStore | undefined;
  readonly keys?: KeyStore | undefined;
  readonly delegate?: SwimDelegate | undefined;
  readonly admission?: Admission | undefined;
  /** Called once if this member stops by itself: it lost a name conflict (`SWIM_NAME_LOST`), or hit an internal error (`SWIM_BUG`). */
  readonly onFailure?: ((error: ClusterError) => void) | undefined;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. Set by `startSwim`. */
  readonly recording?: Recording | undefined;
}
