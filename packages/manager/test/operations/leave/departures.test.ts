// Whole nodes in virtual time. An orchestrator stops voters without checking the other voters.
import { World } from '@cluster/sim';
import { encode } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { beforeEach, expect, it } from 'vitest';
import { simulatedManager } from '../../../src/simulated.ts';

type Manager = ReturnType<typeof simulatedManager>;
const voters = ['n1', 'n2', 'n3'];
let world: World;
const managers = new Map<string, Manager>();
const gone: string[] = [];

const manager = (name: string): Manager => managers.get(name) as Manager;
const tellToGo = (name: string): void =>
  void (async () => {
    await manager(name).leave();
    gone.push(name);
    await manager(name).stop();
    world.crash(name);
  })();

beforeEach(async () => {
  managers.clear();
  gone.length = 0;
  world = new World({ seed: 7 });
  for (const name of voters)
    world.spawn(name, (ports) => {
      // A node that has left forgets where the others were.
      const join = [...managers.keys()].map((other) => `${world.addressOf(other)}:7946`);
      const made = simulatedManager(ports, {
        config: { voters, join, leaveQuorumWaitMs: 15_000 },
        database: new KvDatabase(),
      });
      managers.set(name, made);
      void made.start();
      return {};
    });
  // A new leader grants no permits for five seconds.
  await world.pass(7000);
});

it('a voter that is asked to leave stays while another one is down', async () => {
  world.crash('n3');
  await world.pass(1000);
  tellToGo('n2');
  await world.pass(3000);
  expect(gone).toEqual([]);
  const health = await world.settle(manager('n2').healthCheck());
  expect(health.ready).toBe(false);
  expect(health.reasons.join()).toContain('only 1 of 3 voters would remain, and the quorum is 2');
  await world.settle(manager('n1').query('ADD x 1'));
  world.restart('n3');
  await world.pass(5000);
  expect(gone).toEqual(['n2']);
  await world.settle(manager('n3').query('ADD x 1'));
});

it('voters that are all asked to leave do so one at a time, as long as they can wait', async () => {
  for (const name of voters) tellToGo(name);
  await world.pass(3000);
  expect(gone).toHaveLength(1);
  await world.settle(manager(voters.find((name) => !gone.includes(name)) as string).query('ADD x 1'));
  const [first = ''] = gone;
  world.restart(first);
  await world.pass(10_000);
  expect(gone).toHaveLength(2);
  expect(gone[1]).not.toBe(first);
  await world.settle(manager(first).propose(encode('ADD x 1')));
  await world.pass(6000);
  expect(new Set(gone)).toEqual(new Set(voters));
});

it('a voter leaves immediately when waiting cannot help', async () => {
  world.crash('n2');
  world.crash('n3');
  await world.pass(2000);
  tellToGo('n1');
  await world.pass(5000);
  expect(gone).toEqual(['n1']);
});
