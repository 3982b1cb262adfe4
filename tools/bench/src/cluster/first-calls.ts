/** A start of its own, with databases: every manager makes a write, a lock, a session call and a transaction as soon as it runs. */
import { freePorts } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { callAll, killAll } from '../process/remotes.ts';
import type { Workplace } from '../process/workplace.ts';
import { plainRow } from '../result.ts';
import type { FirstCallsOrder } from './first-calls-program.ts';
import { dealt, host, nodeIdsOf, seedCount } from './fleet.ts';
import { none, type Outcome } from './phase.ts';

export async function firstCalls(place: Workplace, size: number, processes: number): Promise<Outcome> {
  const { program } = await place.bundle({ program: 'cluster/first-calls-program.ts' });
  const credentials = new Credentials('bench');
  const ports = await freePorts(seedCount);
  const seeds = ports.map((port) => `${host}:${port}`);
  const orders = await Promise.all(
    nodeIdsOf(size).map(async (nodeId, i): Promise<FirstCallsOrder> => ({
      ...(await credentials.node(nodeId)),
      bind: { host, port: ports[i] ?? 0 },
      seeds,
    })),
  );
  // The lowest IDs become the voters. Each has its own process, because a listener accepts one connection per turn of the event loop.
  const groups = [
    ...dealt(orders.slice(0, seedCount), seedCount),
    ...dealt(orders.slice(seedCount), processes),
  ];
  const remotes = groups.map((_, i) => place.start(`first calls ${i}`, program));
  await callAll(remotes, 'cpuUs');
  const startedMs = performance.now();
  const failed = await Promise.all(
    remotes.map((remote, i) => remote.call<readonly string[]>('firstCalls', groups[i])),
  );
  const tookMs = performance.now() - startedMs;
  await killAll(remotes);
  return {
    rows: [plainRow('start with databases, until all have made their first calls', 's', tookMs / 1000)],
    expectations: [none('a first call fails', failed.flat())],
  };
}
