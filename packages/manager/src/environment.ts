/** The environment of a manager. `open-node.ts` builds it for real and simulated nodes; tests provide fakes. */
import type { Components, OnComponentFailed } from './components.ts';
import type { NodeContext } from './context.ts';
import type { Shard } from './replication/shard.ts';
import type { Tracing } from './tracing/tracing.ts';

/** Streams the steps of a running node. */
export interface StepServerPort {
  /** Null while it is closed. */
  readonly url: string | null;
  open(): Promise<void>;
  close(): Promise<void>;
}

/** Answers liveness and readiness probes while the node starts, runs and stops. */
export interface AdminServerPort {
  open(): Promise<void>;
  close(): Promise<void>;
}

/** Everything that a manager needs from outside. */
export interface Environment extends NodeContext {
  /** All replicated databases, the main one first. Each is the state machine of one Raft group. */
  readonly shards?: readonly Shard[] | undefined;
  /** Absent: the node cannot be inspected while it runs. */
  readonly stepServer?: StepServerPort | undefined;
  /** Absent: the node has no HTTP endpoints. */
  readonly admin?: AdminServerPort | undefined;
  /** Absent: no spans are recorded. */
  readonly tracing?: Tracing | undefined;
  /** Opens all components, or closes those that it has opened and rejects. */
  readonly open: (signal: AbortSignal, onFailed: OnComponentFailed) => Promise<Components>;
  readonly writeFile: (path: string, text: string) => Promise<void>;
  /** Replaces the file atomically. */
  readonly writeBackup?: (path: string, pieces: AsyncIterable<Uint8Array>) => Promise<void>;
}
