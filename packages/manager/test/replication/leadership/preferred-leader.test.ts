import { VirtualClock } from '@cluster/sim';
import { expect, it } from 'vitest';
import { PreferredLeader } from '../../../src/replication/leadership/preferred-leader.ts';
import { FakeLog, member, transfersOf } from '../../fakes.ts';

/** n1 leads in the west; n2 and n3 are in the east, which is preferred. */
function setUp() {
  const clock = new VirtualClock();
  const log = new FakeLog();
  const asked: string[] = [];
  const connected = new Set(['n2', 'n3']);
  const endpoints = [{ nodeId: 'n2', state: 'healthy', inFlight: 0 }];
  log.transferPlan = async (to) => void asked.push(to);
  const leader = new PreferredLeader({
    nodeId: 'n1',
    prefer: 'east',
    clock,
    membership: {
      members: () =>
        ['n1', 'n2', 'n3', 'n4'].map((id) => member(id, { tags: { dc: id === 'n1' ? 'west' : 'east' } })),
    },
    transfers: transfersOf(clock, {
      messenger: { isConnected: (id) => connected.has(id) },
      balancer: { endpoints: () => endpoints },
    }),
    logs: () => [log, null],
  });
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { asked, connected, endpoints, leader, log, pass };
}

it('a leader elsewhere transfers leadership to a voter in the preferred datacenter that has been up for a while', async () => {
  const { asked, connected, leader, log, pass } = setUp();
  connected.delete('n3');
  await pass(6);
  expect(asked).toEqual([]);
  await pass(5);
  expect(asked).toEqual(['n2']);
  log.state = { ...log.state, role: 'follower' };
  await pass(60);
  expect(asked).toHaveLength(1);
  leader.stop();
});

it('skips nodes that a rolling restart takes down, and backs off after each failure', async () => {
  const { asked, connected, endpoints, leader, log, pass } = setUp();
  endpoints.splice(0, 1, { nodeId: 'n2', state: 'draining', inFlight: 0 });
  log.transferPlan = async (to) => {
    asked.push(to);
    throw new Error('it is behind');
  };
  await pass(100);
  expect(new Set(asked)).toEqual(new Set(['n3']));
  expect(asked.length).toBeLessThan(6);
  connected.clear();
  const before = asked.length;
  await pass(400);
  expect(asked).toHaveLength(before);
  leader.stop();
  await pass(400);
});
