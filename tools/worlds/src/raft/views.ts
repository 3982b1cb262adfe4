/** The views of replicas and their disks that the checkers of Raft use. */
import type { RaftReplica } from '@cluster/raft/internal';

/** The parts of an entry that the checkers compare. */
export interface EntryView {
  readonly term: number;
  readonly kind: string;
  readonly command: Uint8Array;
}

/** A running replica. */
export interface ReplicaView {
  readonly role: string;
  readonly term: number;
  readonly commitIndex: number;
  /** The latest configuration in its log, and its index. */
  readonly configuration: VotersView;
  readonly configurationIndex: number;
  /** The storage of a node that its log relies on, named by the last start in it. */
  startOf(node: string): number | undefined;
  /** Index of the entry that names the storages. */
  readonly storagesIndex: number;
  /** The first index of the log. Earlier entries are in a snapshot. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** 0 for index 0; undefined outside of the log. */
  termAt(index: number): number | undefined;
  /** Undefined outside of the log, and for an evicted command. */
  entryAt(index: number): EntryView | undefined;
  /** Whether this command is only on the disk. */
  isEvicted?(index: number): boolean;
}

/** The part of a configuration that determines quorums. */
export interface VotersView {
  readonly voters: readonly string[];
  /** While it is joint: the voters before. */
  readonly outgoing: readonly string[];
  /** Learners that become voters by themselves. */
  readonly staging?: readonly string[];
}

/** All voters, also the old ones of a joint configuration. */
export const membersOf = ({ voters, outgoing }: VotersView): readonly string[] => [
  ...new Set([...voters, ...outgoing]),
];

/** The data that a replica's storage has reported as durable. */
export interface DurableView {
  /** A snapshot covers everything up to here. */
  readonly coveredIndex: number;
  /** Increases with each change. */
  readonly version: number;
  readonly lastIndex: number;
  /** 0 for index 0; undefined outside of the log. */
  termAt(index: number): number | undefined;
  /** Whether this start of the replica happened on this storage. */
  holdsStart(start: number): boolean;
  /** Whether a storage that was here before this one had an entry when it was lost, and was the one that a log knows by `start`. */
  hadBefore(start: number | undefined, index: number, term: number): boolean;
}

/** A replica as it is at any time. */
export function viewOf({ core }: RaftReplica): ReplicaView {
  const { log } = core;
  return {
    get role() {
      return core.role;
    },
    get term() {
      return core.currentTerm;
    },
    get commitIndex() {
      return core.commitIndex;
    },
    get configuration() {
      return core.configuration;
    },
    get configurationIndex() {
      return core.configurationIndex;
    },
    startOf: (node) => core.knownStart(node),
    get storagesIndex() {
      return core.storagesIndex;
    },
    get firstIndex() {
      return log.firstIndex;
    },
    get lastIndex() {
      return log.lastIndex;
    },
    isEvicted: (index) => typeof log.evictedUpTo?.(index) === 'number',
    termAt: (index) => log.termAt(index),
    entryAt: (index) => log.entryAt(index),
  };
}

/** A replica on one line, for messages: role, term, and its applied, committed and last index. */
export function describeReplica(node: string, replica: RaftReplica | undefined): string {
  if (replica === undefined) return `${node} down`;
  const { role, term, appliedIndex, commitIndex, lastIndex } = replica.status();
  return `${node} ${role} of term ${term} at ${appliedIndex}/${commitIndex}/${lastIndex}`;
}
