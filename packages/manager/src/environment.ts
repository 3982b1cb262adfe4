/** The environment of a manager. `adapters/open-node.ts` composes it for real and for simulated nodes; tests provide fakes. */
import type {
  Clock,
  Logger,
  MarkShared,
  MetricsRegistry,
  RingRecorder,
  Tracer,
  WallClock,
} from '@cluster/core';
import type { AsyncContext } from '@cluster/sessions';
import type { Database, Participant } from '@cluster/transactions';
import type { Components, OnComponentFailed } from './components.ts';
import type { ManagerConfig } from './config.ts';
import type { Tracing } from './tracing/tracing.ts';
import type { Shard } from './replication/shard.ts';

/** Shows the steps of a node while it runs. */
export interface StepServerPort {
  /** Null while it is closed. */
  readonly url: string | null;
  open(): Promise<void>;
  close(): Promise<void>;
}

/** Answers probes while the node starts, runs and stops. */
export interface AdminServerPort {
  open(): Promise<void>;
  close(): Promise<void>;
}

/** Everything that a manager needs from outside. */
export interface Environment {
  readonly nodeId: string;
  readonly config: ManagerConfig;
  readonly database: Database | null;
  /** Whether something other than a database applies the log. Default false. */
  readonly hasStateMachine?: boolean;
  /** All replicated databases, the main one first. Their logs are given the state machines of these. */
  readonly shards?: readonly Shard[] | undefined;
  /** Databases that are replicated by other software, by name. */
  readonly participants?: Readonly<Record<string, Participant>> | undefined;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  readonly tracer: Tracer | undefined;
  readonly recorder: RingRecorder | null;
  /** Shows the steps while the node runs; absent: they cannot be watched. */
  readonly stepServer?: StepServerPort | undefined;
  /** Absent: nobody can ask this node by HTTP. */
  readonly admin?: AdminServerPort | undefined;
  /** Absent: there are no spans. */
  readonly tracing?: Tracing | undefined;
  /** For the header of a trace. */
  readonly versions: Readonly<Record<string, string>>;
  /** Share of the recent time in which this process was busy, 0 … 1. */
  readonly utilization: () => number;
  /** Runs a function after all events that wait now; absent: it runs at once. */
  readonly afterTurn?: ((run: () => void) => void) | undefined;
  /** Runs a function after the present callback, and after the promises that it has settled. */
  readonly afterCallback?: ((run: () => void) => void) | undefined;
  /** Makes a value known to all that a function does, also later; absent: sessions do not notice when they call one another in a circle. */
  readonly asyncContext?: <V>() => AsyncContext<V>;
  /** Keeps handlers of sessions from transferring memory that the node still needs. */
  readonly markShared?: MarkShared | undefined;
  /** Turns the entries of `join` into addresses; absent: they are addresses. */
  readonly seedsOf?: (join: readonly string[]) => Promise<readonly string[]>;
  /** Opens everything, or closes what it has opened and rejects. */
  readonly open: (signal: AbortSignal, onFailed: OnComponentFailed) => Promise<Components>;
  readonly writeFile: (path: string, text: string) => Promise<void>;
  /** Writes the whole file, or leaves the old one in place. */
  readonly writeBackup?: (path: string, pieces: AsyncIterable<Uint8Array>) => Promise<void>;
}
