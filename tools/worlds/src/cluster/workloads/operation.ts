/** What every workload gets for one operation. */
import type { Prng } from '@cluster/core';
import type { ClusterClient } from '@cluster/manager/node';
import type { Deployment } from '../deployment.ts';
import type { History } from '../history.ts';
import type { Manager } from '../node-process.ts';
import type { Process } from '../process.ts';

/** What both a manager and a `ClusterClient` offer. */
export type ClientApi = Pick<Manager, 'query' | 'rows' | 'logEntries' | 'watch' | 'enableWatch'> &
  Pick<ClusterClient, 'openSession' | 'sessions'>;

export interface Operation<Api = ClientApi> {
  /** Unique in the run. */
  readonly id: string;
  readonly api: Api;
  readonly process: Process<unknown>;
  readonly deployment: Deployment;
  readonly prng: Prng;
  /** The history of the current cluster, which a restore can replace during the operation. */
  readonly history: () => History;
}

export type NodeOperation = Operation<Manager>;

export const codeOf = (error: unknown): unknown => (error as { readonly code?: unknown }).code;

/** The next item of a stream. @throws if it ends, or is silent for 10 s. */
export async function nextOf<T>({ process }: Operation<unknown>, stream: AsyncIterator<T>): Promise<T> {
  const timer = process.clock.setTimer(10_000, () => void stream.return?.());
  const next = await stream.next().finally(() => timer.cancel());
  if (next.done === true) throw new Error('the stream has ended, or was silent for 10 s');
  return next.value;
}
