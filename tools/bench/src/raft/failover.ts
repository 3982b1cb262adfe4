/** How long one client's writes stop when their leader is killed, which closes its connections, or frozen, which does not. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Remote } from '@cluster/programs';
import type { Say } from '../measure.ts';
import type { RestartableCluster } from './clusters.ts';
import type { Write } from './failover-client-program.ts';
import type { FailoverTime, Loss } from './rows.ts';

export interface FailoverContender {
  readonly name: FailoverTime['store'];
  readonly cluster: RestartableCluster;
  /** A process of `failover-client-program.ts` that is connected to the cluster. */
  readonly client: Remote;
  /** The Raft group of a shard; undefined if it has none. */
  readonly shard?: number;
}

/** The writes before a failure, which let the client find the leader and reconnect to a restarted server. */
const warmUp = { count: 12, everyMs: 100 };

const now = (): number => performance.timeOrigin + performance.now();

export async function measureFailover(
  contenders: readonly FailoverContender[],
  trials: number,
  say: Say,
): Promise<FailoverTime[]> {
  const times: FailoverTime[] = [];
  for (let trial = 1; trial <= trials; trial++)
    for (const loss of ['killed', 'frozen'] as const) {
      const took: string[] = [];
      for (const contender of contenders)
        for (const group of new Set([undefined, contender.shard])) {
          const ms = await measureOnce(contender, loss, group);
          const isShard = group !== undefined;
          times.push({ store: contender.name, loss, isShard, ms });
          took.push(`${contender.name}${isShard ? ' (shard)' : ''} ${ms.toFixed(0)} ms`);
        }
      say(`failover ${trial} of ${trials}, leader ${loss}: ${took.join(', ')}`);
    }
  return times;
}

/** @returns the time from the failure until a write that begins right after it is acknowledged. */
async function measureOnce(
  { client, cluster }: FailoverContender,
  loss: Loss,
  group: number | undefined,
): Promise<number> {
  const write = (): Promise<number> => client.call('write', { group } satisfies Write);
  await cluster.leader(group);
  for (let count = 0; count < warmUp.count; count++) await Promise.all([write(), sleep(warmUp.everyMs)]);
  const leader = await cluster.leader(group);
  await write();
  const lostMs = now();
  const lost = loss === 'killed' ? cluster.kill(leader) : cluster.signal(leader, 'SIGSTOP');
  const acknowledgedMs = await write();
  await lost;
  await (loss === 'killed' ? cluster.restart(leader) : cluster.signal(leader, 'SIGCONT'));
  return acknowledgedMs - lostMs;
}
