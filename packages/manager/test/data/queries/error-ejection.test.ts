// Whole nodes in virtual time, whose databases fail reads with an error that is not the caller's.
import { failure } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it('an error of all databases ejects no node and fails no health check, and that of one ejects it', async () => {
  const names = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...names);
  cluster.hasShard = false;
  let codeAt = (_name: string): string | null => null;
  cluster.createDatabase = (name) => {
    const database = new KvDatabase();
    const read = database.read.bind(database);
    database.read = (...call) => {
      const code = codeAt(name);
      return code === null ? read(...call) : Promise.reject(failure(code, 'safe'));
    };
    return database;
  };
  await cluster.startAll(names, { voters: names, balancer: { strategy: 'round-robin' } });
  await cluster.untilReady(...names);
  /** Each node reads for some seconds. @returns the most nodes that one of them has had ejected. */
  const mostEjected = async (seconds: number): Promise<number> => {
    let most = 0;
    for (let i = 0; i < 10 * seconds; i++) {
      for (const name of names) {
        await cluster.outcome(cluster.at(name).query('GET x', { consistency: 'stale' }));
        most = Math.max(most, Number(cluster.at(name).getAllMetrics().loadBalancer['endpoints_ejected']));
      }
      await cluster.world.pass(100);
    }
    return most;
  };
  await mostEjected(2);
  codeAt = () => 'KV_BUSY';
  expect(await mostEjected(12)).toBe(0);
  for (const name of names) expect(await cluster.failing(name)).toEqual({});
  codeAt = () => null;
  await mostEjected(2);
  codeAt = (name) => (name === 'n3' ? 'KV_BROKEN' : null);
  expect(await mostEjected(5)).toBe(1);
});
