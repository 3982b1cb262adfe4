/**
 * @packageDocumentation Stores the quorum lease (strategy `lease-majority`) in a replicated log: `LeaseReplica` is the log's state
 * machine, and `LoggedLease` is the `LeasePort` that proposes to it.
 */
export type { LeaseAnswer, LeaseRequest } from './quorum/lease-ledger.ts';
export { LeaseReplica, LoggedLease, type LoggedLeaseOptions } from './quorum/lease-log.ts';
