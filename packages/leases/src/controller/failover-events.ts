/** Derives failover events from the control store, so that every watching node reports the same events. */
import type { Logger } from '@cluster/core';
import { callUser } from '@cluster/core/support';
import type { Cancellable } from '../store/control-store.ts';
import { type FailoverRecord, failoverRecord, type FailoverStep, nodeOfLease } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';

interface FailoverSubject {
  readonly nodeId: string;
  readonly life: string;
  /** The node released its lease in a graceful shutdown. */
  readonly planned: boolean;
}

/** A failover event. */
export type FailoverNews =
  /** A node lease ended, and the node's work is being reassigned. */
  | ({ readonly type: 'FailoverStarted' } & FailoverSubject)
  | ({
      readonly type: 'FailoverStepped';
      readonly step: Exclude<FailoverStep, 'sessions' | 'done'>;
    } & FailoverSubject)
  | ({
      readonly type: 'FailoverCompleted';
      /** Slots that got a new owner, and how many of them lost their state. */
      readonly sessions: number;
      readonly lost: number;
      /** Transactions of the failed coordinator that other nodes completed. */
      readonly transactions: number;
    } & FailoverSubject);

/** Calls the listener for each failover step. Steps recorded before this node first read the control store are not reported. */
export function watchFailovers(
  records: RecordsView,
  listener: (news: FailoverNews) => void,
  logger?: Logger,
): Cancellable {
  const steps = new Map<string, FailoverStep>();
  let isFirstReadDone = false;
  return records.onChange((keys) => {
    if (!isFirstReadDone)
      for (const [lease, { value }] of records.all(failoverRecord)) steps.set(lease, value.step);
    isFirstReadDone = true;
    for (const key of keys) {
      const lease = failoverRecord.nameOf(key);
      if (lease === null) continue;
      const record = records.get(failoverRecord, lease)?.value;
      const last = steps.get(lease);
      if (record === undefined) steps.delete(lease);
      else if (record.step !== last) {
        steps.set(lease, record.step);
        for (const news of newsOf(lease, record, last)) callUser(logger, 'failover listener', listener, news);
      }
    }
  });
}

function newsOf(lease: string, record: FailoverRecord, last: FailoverStep | undefined): FailoverNews[] {
  const { planned, step, sessions, lost, transactions } = record;
  const failover = { nodeId: nodeOfLease(lease), life: lease, planned };
  const started: FailoverNews[] = last === undefined ? [{ type: 'FailoverStarted', ...failover }] : [];
  if (step === 'done')
    return [...started, { type: 'FailoverCompleted', ...failover, sessions, lost, transactions }];
  return step === 'sessions' ? started : [...started, { type: 'FailoverStepped', ...failover, step }];
}
