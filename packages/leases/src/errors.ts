import type { ClusterError } from '@cluster/core';
import { type ErrorKind, errorMaker, sharedErrors } from '@cluster/core/support';

/** The error codes of this package, each with its fault and advice. */
export const leasesErrors = {
  ...sharedErrors,
  MANAGER_RECORDS_UNAVAILABLE: {
    fault: 'environment',
    advice:
      'The control store needs a quorum: check that a majority of the voters, or of the etcd members, is up and reachable.',
  },
  MANAGER_RECORDS_LIMIT: {
    fault: 'caller',
    advice: 'Store large values in a database, and only their keys in the control store.',
  },
  MANAGER_RECORDS_RESTORED: {
    fault: 'environment',
    advice: 'Reset the control store, as the failover guide describes.',
  },
  MANAGER_RECORD_UNREADABLE: {
    fault: 'environment',
    advice:
      'The record was written by a newer version or edited manually: upgrade this node, or restore the record.',
    retry: 'useless',
  },
  MANAGER_LIFE_LOST: {
    fault: 'environment',
    advice:
      'The node lease expired and another node took over: retry the call, which is routed to the new owner.',
    retry: 'unsafe',
  },
  MANAGER_LEASE_LOST: {
    fault: 'environment',
    advice: 'Another node may hold the lock now: stop the work that it protects, and acquire it again.',
    retry: 'unsafe',
  },
  MANAGER_LEASE_TIMEOUT: {
    fault: 'environment',
    advice: 'The lock was held for the whole timeout; `locks.holder()` names the holder. No state changed.',
    retry: 'safe',
  },
  MANAGER_UPGRADE_UNFINISHED: {
    fault: 'environment',
    advice:
      'Every member of the Raft group must report its version once: upgrade and start the missing nodes, or remove them. Shards and participants are usable meanwhile.',
  },
} as const satisfies Readonly<Record<string, ErrorKind>>;

/** A code of `leasesErrors`. */
export type LeasesErrorCode = keyof typeof leasesErrors;

export const leasesError = errorMaker<LeasesErrorCode>(leasesErrors);

export const nodeStopped = (): ClusterError =>
  leasesError('MANAGER_STOPPED', 'This node has left or stopped.');

export const lockLost = (name: string): ClusterError =>
  leasesError('MANAGER_LEASE_LOST', `Lock ${name} may be lost: this node's lease was not renewed in time.`);
