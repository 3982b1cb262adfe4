/**
 * Concurrent connections at three voters and a gateway, while leaders crash and the network fails. What the clients saw must fit one serial
 * order on plain SQLite. Run it with `pnpm sim ./tools/fuzz/src/concurrent/world.ts --seeds 1..100`.
 */
import type { OwnWorld, World } from '@cluster/sim';
import { type Manager, onSqlNodes, type SqlNodes, voters } from '../sql-nodes.ts';
import { Client, History } from './clients.ts';
import { checkSerialOrder } from './serial-order.ts';
import { schema, tables } from './workload.ts';

const names = [...voters, 'gateway'];
const faultsMs = 10_000;

export const serialInvariant = 'what clients saw fits one serial order that respects real time';

async function run(world: World, nodes: SqlNodes): Promise<void> {
  const { prng, counters } = world;
  const history = new History(world);
  const clientAt = (name: string): Client => {
    const manager = nodes.managers.get(name) as Manager;
    return new Client(
      world,
      history,
      name,
      manager,
      () => world.isUp(name) && nodes.managers.get(name) === manager,
    );
  };
  for (const name of names) nodes.start(name);
  await world.pass(3000);
  await world.settle((nodes.managers.get('n1') as Manager).query(schema));

  const endMs = world.nowMs + faultsMs;
  // Transactions pipeline only at one node, so one of them gets most clients.
  const busy = prng.pick(voters);
  const thinkMs = prng.pick([30, 100, 300]) ?? 0;
  const startClients = (name: string): void => {
    for (let left = name === busy ? 5 : prng.below(3); left > 0; left--)
      void clientAt(name).run(endMs, thinkMs);
  };
  for (const name of names) startClients(name);
  nodes.disturb(faultsMs, 3000);
  while (world.nowMs < endMs) {
    await world.pass(500 + prng.exponential(2500));
    const leader = voters.find((name) => nodes.managers.get(name)?.leadership.isLeader === true);
    const name = (prng.chance(0.7) ? leader : undefined) ?? prng.pick(names) ?? '';
    if (name === leader) counters.add('failovers');
    world.crash(name);
    await world.pass(prng.exponential(700));
    nodes.start(name);
    await world.pass(300);
    startClients(name);
  }

  await world.pass(10_000);
  for (const name of names)
    for (const table of tables)
      if (!(await world.settle(clientAt(name).statement(`SELECT * FROM ${table} ORDER BY 1`))))
        world.fail('reads succeed after the faults', name);
  for (const { steps, ended } of history.operations)
    if (steps.length > 0) counters.add(ended === Infinity ? 'unknownOutcomes' : 'operations');
  const verdict = checkSerialOrder(history.operations);
  if (verdict.kind === 'violation') world.fail(serialInvariant, verdict.report);
  else counters.add(verdict.kind);
}

const mustHappen = [
  'serializable',
  'commits',
  'rollbacks',
  'constraintErrors',
  'batches',
  'busy',
  'failovers',
  'unknownOutcomes',
];

const concurrentSqlWorld: OwnWorld = { name: 'sql-concurrent', mustHappen, run: onSqlNodes(names, run) };

export default concurrentSqlWorld;
