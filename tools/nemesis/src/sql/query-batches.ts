/** List-append clients of `query()`. Each makes several calls in one event loop turn, which travel as one request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import type { ClusterClient } from '@cluster/manager/node';
import type { Step } from '../history/transaction.ts';
import { below, completed, drawStep, nextId, nowNs, record, statementOf } from './list-steps.ts';

export type QueryApi = Pick<ClusterClient, 'query'>;

const callsMax = 12;
const pauseMsMax = 60;

/**
 * Records each call as a transaction of its own.
 * @returns the number of acknowledged appends.
 */
export async function sendBatch(history: string, via: string, api: QueryApi): Promise<number> {
  const calls = Array.from({ length: 2 + below(callsMax - 1) }, () =>
    send(history, via, api, drawStep(true)),
  );
  const appends = (await Promise.all(calls)).filter(Boolean).length;
  await sleep(below(pauseMsMax));
  return appends;
}

/** @returns whether an append was acknowledged. */
async function send(history: string, via: string, api: QueryApi, step: Step): Promise<boolean> {
  const begun = { id: nextId(), via, steps: [step], call: nowNs() };
  const { sql, args } = statementOf(step);
  record(history, { ...begun, return: null, status: 'info' });
  try {
    const { rows } = await api.query(sql, { params: args, consistency: 'linearizable' });
    record(history, { ...begun, steps: [completed(step, rows)], return: nowNs(), status: 'ok' });
    return step[0] === 'append';
  } catch (error) {
    const isDefinite = ClusterError.is(error) && error.retry === 'safe' && !error.stateChanged;
    const outcome = { status: isDefinite ? 'fail' : 'info', error: String(error).slice(0, 160) } as const;
    record(history, { ...begun, ...outcome, return: nowNs() });
    return false;
  }
}
