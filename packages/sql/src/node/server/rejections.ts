/** Records the error codes that the clients of the SQL port receive, so that a search of the trace finds them. */
import { ClusterError } from '@cluster/core';
import { FailureLog } from '@cluster/core/support';
import { ClusterAccess, hostOf, type SqlCluster } from '../clients/cluster.ts';

/** @param code as the client gets it, such as `SQLITE_BUSY`. */
export type OnRejected = (code: string, error: unknown) => void;

export function rejectionRecorder(cluster: SqlCluster): OnRejected {
  let log: FailureLog | undefined;
  return (code, given) => {
    const tracer = hostOf(cluster)?.tracer;
    if (tracer === undefined) return;
    log ??= new FailureLog({ node: cluster.nodeId ?? '', clock: ClusterAccess.of(cluster).clock, tracer });
    // The message for the client may quote its statement.
    const error = [given, (given as Error | undefined)?.cause].find((one) => ClusterError.is(one));
    const reason = 'a request to the SQL port failed';
    log.record({ what: 'call rejected', code, call: 'serveSql', reason, error });
  };
}
