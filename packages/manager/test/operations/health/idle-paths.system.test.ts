// Whole nodes in virtual time.
import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { simulatedManager } from '../../../src/simulated.ts';

type Manager = ReturnType<typeof simulatedManager>;

async function idleThree(health = {}) {
  const world = new World({ seed: 1 });
  const voters = ['n1', 'n2', 'n3'];
  const managers: Manager[] = [];
  for (const name of voters)
    world.spawn(name, (ports) => {
      const join = name === 'n1' ? [] : [`${world.addressOf('n1')}:7946`];
      const manager = simulatedManager(ports, { config: { voters, join, health } });
      managers.push(manager);
      void manager.start();
      return {};
    });
  await world.pass(40_000);
  return { world, manager: managers[0] as Manager };
}

// In ten seconds, a node sends four probes and answers four. Gossip adds ten pings, and ten answers.
it.each([
  [{}, 8 * 2 + 20],
  [{ datagrams: 6 }, 8 * 6 + 20],
  [{ idleDatagrams: 4 }, 8 * 4 + 20],
])('with %j, an idle node sends about %i datagrams in ten seconds', async (health, datagrams) => {
  const { world, manager } = await idleThree(health);
  const sent = (): number => manager.getAllMetrics().topology['gossip_messages_sent'] ?? 0;
  const before = sent();
  await world.pass(30_000);
  expect((sent() - before) / 3).toBeCloseTo(datagrams, -1);
});

it('loss that begins on idle paths is measured, and fails no probe', async () => {
  const { world, manager } = await idleThree();
  world.setNetwork({ lossRate: 0.1 });
  await world.pass(90_000);
  const { health } = manager.getAllMetrics();
  expect(health['packet_loss_rate']).toBeCloseTo(0.1, 1);
  expect(health['failed_health_checks']).toBe(0);
});
