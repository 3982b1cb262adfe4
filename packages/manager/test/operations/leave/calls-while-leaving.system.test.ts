// Whole nodes in virtual time: the leader leaves while there are calls of every kind, also its own.
import { describeError } from '@cluster/core/support';
import { World } from '@cluster/sim';
import { encode } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { simulatedManager } from '../../../src/simulated.ts';

type Manager = ReturnType<typeof simulatedManager>;
const voters = ['n1', 'n2', 'n3'];
const sessions = ['s1', 's2', 's3', 's4', 's5', 's6'];
const hello = { kind: 'Custom', topic: 'hello' } as const;

it('no caller notices that the leader leaves', async () => {
  const world = new World({ seed: 1 });
  const managers = new Map<string, Manager>();
  const start = (name: string): void =>
    world.spawn(name, (ports) => {
      const join = [...managers.keys()].map((other) => `${world.addressOf(other)}:7946`);
      const made = simulatedManager(ports, { config: { voters, join }, database: new KvDatabase() });
      managers.set(name, made);
      void (async () => {
        await made.start();
        made.onMessage('Custom', async () => {
          await world.wait(200);
          await made.query('GET x');
        });
        if (!voters.includes(name)) return;
        made.sessions.serve(() => ({
          handle: async (request) => {
            await world.wait(50);
            await made.query('ADD called 1');
            return request;
          },
        }));
      })();
      return {};
    });
  for (const name of [...voters, 'gateway']) start(name);
  await world.pass(4000);

  const calls: Readonly<Record<string, (at: Manager, to: string) => Promise<unknown>>> = {
    read: (at) => at.query('GET x'),
    'linearizable read': (at) => at.query('GET x', { consistency: 'linearizable' }),
    write: (at) => at.query('ADD x 1'),
    message: (at, to) => at.sendMessage(to, hello),
    session: (at) =>
      Promise.all(sessions.map((id) => at.sessions.call(id, encode('1'), { timeoutMs: 20_000 }))),
    transaction: (at) =>
      at.transactions.run(async (transaction) => {
        await transaction.query('ADD y 1');
        await world.wait(50);
      }),
  };
  const leader = voters.find((name) => managers.get(name)?.leadership.isLeader) as string;
  const leaving = managers.get(leader) as Manager;
  const gateway = managers.get('gateway') as Manager;
  const failures: string[] = [];
  const callAll = (at: Manager, to: string): Promise<unknown> =>
    Promise.all(
      Object.entries(calls).map(([kind, call]) =>
        call(at, to).catch((error: unknown) => failures.push(`${kind}: ${describeError(error)}`)),
      ),
    );
  // The first session and the first transaction of a node wait for its lease.
  await world.settle(Promise.all([callAll(leaving, 'gateway'), callAll(gateway, leader)]));
  const underWay = [callAll(leaving, 'gateway'), callAll(gateway, leader)];
  await world.pass(10);
  const left = leaving.leave();
  const other = voters.find((name) => name !== leader) as string;
  for (let i = 0; i < 10; i++) {
    underWay.push(callAll(gateway, other));
    await world.pass(50);
  }
  await world.settle(left);
  underWay.push(callAll(gateway, other));
  await world.settle(leaving.stop());
  world.crash(leader);
  await world.settle(Promise.all(underWay));
  expect(failures).toEqual([]);
});
