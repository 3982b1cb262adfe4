/** The errors of a storage engine's adapter. */
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { stateMachineAdvice } from '../../errors.ts';

export const engineNotEmpty = (path: string): ClusterError =>
  new ClusterError({
    code: 'RAFT_ENGINE_NOT_EMPTY',
    fault: 'caller',
    message: `The storage engine in ${path} has data, but no replication metadata. It was left untouched.`,
    advice:
      'Start this node on an empty directory. To create a cluster from existing data, use importEngine().',
    retry: 'useless',
  });

export const reservedKeysUsed = (path: string): ClusterError =>
  new ClusterError({
    code: 'RAFT_ENGINE_NOT_EMPTY',
    fault: 'caller',
    message: `The storage engine in ${path} has data where its adapter keeps the replication metadata, so an import would omit that data. Nothing was imported.`,
    advice: 'Rename the keys that metadata() returns, or change the adapter to keep its metadata elsewhere.',
    retry: 'useless',
  });

export const engineUnavailable = (reason: string): ClusterError =>
  new ClusterError({
    code: 'RAFT_ENGINE_UNAVAILABLE',
    fault: 'environment',
    message: `The storage engine ${reason}.`,
    advice: 'Read from another replica, or retry later.',
    retry: 'safe',
  });

/** Our own errors keep their code. */
export const engineFailed = (call: string, cause: unknown): ClusterError =>
  ClusterError.is(cause)
    ? cause
    : new ClusterError({
        code: 'RAFT_STATE_MACHINE_FAILED',
        fault: 'environment',
        message: `The storage engine failed in ${call}: ${describeError(cause).replace(/[^.]$/, '$&.')}`,
        advice: stateMachineAdvice(call),
        stateChanged: true,
        retry: 'unsafe',
        cause,
      });
