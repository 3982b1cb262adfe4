import type { AnyLogger, Clock, Metrics, Recording, Tracer } from '@cluster/core';

/** The nodes that hold the data of a key, for data locality. */
export interface ReplicaMap {
  /** The nodes that can serve the key. Undefined: unknown, so any node may be used. Empty: no node can. */
  replicasOf(key: string): readonly string[] | undefined;
  /** Additional replicas, used only while the key is hot. */
  spareReplicasOf?(key: string): readonly string[] | undefined;
}

/** The ports of a balancer. */
export interface BalancerPorts {
  readonly clock: Clock;
  /** Breaks ties; equal seeds and inputs give equal routes. */
  readonly seed: number;
  readonly replicas?: ReplicaMap | undefined;
  readonly metrics?: Metrics | undefined;
  readonly logger?: AnyLogger | undefined;
  readonly tracer?: Tracer | undefined;
  /** Backs `dumpTrace()` and `inspectUrl`. Set by `startBalancer`. */
  readonly recording?: Recording | undefined;
}
