/**
 * The parts of the manager's world. Each part tests one subject: it adds its engine to every node, simulates its users, and has its
 * own checkers. All parts share the nodes, the faults and the control store.
 */
import type { Coordination, RecordsReplica } from '@cluster/leases';
import type { NodePorts, World } from '@cluster/sim';
import type { RecordsLogSimulation } from './records-log.ts';

/** The lease TTL. Like all times in this world, it is a tenth of the default. */
export const worldTtlMs = 400;

/** One process of a node, with the coordination of the production code. */
export interface ManagerNode {
  readonly name: string;
  readonly ports: NodePorts;
  readonly coordination: Coordination;
}

export interface Frame {
  readonly world: World;
  readonly names: readonly string[];
  readonly log: RecordsLogSimulation;
  /** The committed control store, which is ahead of every node's replica. */
  readonly truth: RecordsReplica;
  /** The running processes by the names of their nodes. */
  readonly nodes: ReadonlyMap<string, ManagerNode>;
  /** All times of the protocols are a tenth of the defaults. */
  readonly ttlMs: number;
  /**
   * Number of faults so far, where each hits one node or one link, and ends before the next one. Null: there are others, or several at a
   * time.
   */
  readonly singleFaults: number | null;
  /** At this time all faults end, and users begin nothing new. */
  readonly faultsEndMs: number;
  /** A person watches: there are no faults but those that the person causes. */
  readonly isWatched: boolean;
}

export interface PartKind {
  readonly name: string;
  /** Counters that must all be above zero after enough seeds. */
  readonly mustHappen: readonly string[];
  readonly make: (frame: Frame) => Part;
}

export interface Part {
  /** Called when a process starts. Reconcilers of the lease controller are added here: `node.coordination.addReconciler`. */
  boot(node: ManagerNode): void;
  /** What a node that has just started waits for before the next one may be taken down. Null: nothing. */
  awaits?(name: string): string | null;
  /** Hands over what a node owns, because it is leaving permanently. `done` is called when it can stop. */
  leave?(name: string, done: () => void): void;
  /** Called after all nodes were spawned: users begin. */
  begin?(): void;
  /** Called after every event. Reports broken invariants with `world.fail(invariant, detail)`. */
  check?(): void;
  /** Called repeatedly after all faults have ended: what is still open, or null when all work is done. */
  open(): string | null;
}
