/** The IPC messages between the nemesis and its processes. The store itself is reached only over the network. */
import type { Address } from '@cluster/core';
import type { WalConfigInput } from '@cluster/raft';
import type { NodeMessage } from '@cluster/programs/child';
import type { ClientAccess } from '@cluster/programs/cluster';
import type { LeaderStatus } from '../faulty-cluster.ts';

/**
 * Planted bugs that the checker must find:
 * - `stale-reads`: reads contact no other node, and return what was read a second ago.
 * - `no-session`: a client's retry is a new command.
 * - `no-log`: a restarted node has lost all its state.
 */
export type PlantedBug = 'stale-reads' | 'no-session' | 'no-log';

export interface NodeSettings {
  readonly wal: WalConfigInput;
  /** Whether leaders may serve lease reads, and half of the clients request them. */
  readonly leaseReads: boolean;
  readonly bug: PlantedBug | null;
}

export interface NodeStatus extends LeaderStatus {
  readonly role: string;
  readonly term: number;
  readonly leaderId: string | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Reads that it has answered from its lease since it started. */
  readonly leaseReads: number;
}

/** Where nodes listen now: one that was started again may listen elsewhere. */
export type Addresses = Readonly<Record<string, Address>>;

export type ToNode = ToClient | { readonly kind: 'digest' };

export type FromNode =
  | NodeMessage<NodeStatus>
  | {
      readonly kind: 'digest';
      readonly appliedIndex: number;
      readonly digest: string;
      /** What the transport says of its peers. */
      readonly channels: readonly unknown[];
    };

export interface ClientConfig extends ClientAccess {
  /** The file to write the history to, one line per operation. */
  readonly history: string;
  /** The file for the counters' results. */
  readonly counters: string;
  readonly seed: number;
  /** Clients that read and write, half of them within sessions. */
  readonly clients: number;
  /** Clients that count up, each within a session. */
  readonly countingClients: number;
  /** Whether half of the clients that read do so by the leader's lease. */
  readonly leaseReads: boolean;
}

export type ToClient = { readonly kind: 'addresses'; readonly addresses: Addresses };
export type FromClient = { readonly kind: 'progress'; readonly acknowledgedWrites: number };
