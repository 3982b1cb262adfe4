/** What replicas report to the nodes that send them queries. */
import { CountingClock, settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import type { Heartbeat } from '../../../src/network/messaging/control-schemas.ts';
import { Heartbeats } from '../../../src/data/queries/reads/heartbeats.ts';
import { FakeMessenger } from '../../fakes.ts';

const { request: body } = controlMessages.heartbeat;
const heartbeat = (appliedIndex: number | null, queriesPerSecond = 0): Heartbeat => ({
  replica: appliedIndex === null ? null : { appliedIndex, isLeader: false, waitedMs: 0 },
  demand: { queriesPerSecond, keys: [] },
});

/** Connected nodes; n1 and n2 are replicas. */
function makeNodes(names: readonly string[]) {
  const clock = new CountingClock();
  const asked: string[] = [];
  const heard: string[] = [];
  const nodes = new Map<string, Heartbeats>();
  const replicas = ['n1', 'n2'];
  for (const name of names) {
    const messenger = new FakeMessenger();
    for (const peer of names) if (peer !== name) messenger.connected.add(peer);
    messenger.requestPlan = async (to, _typeId, bytes) => {
      asked.push(`${name} ${to}`);
      return body.encode((nodes.get(to) as Heartbeats).receive(name, body.decode(bytes)));
    };
    const heartbeats = new Heartbeats({
      nodeId: name,
      clock,
      messenger,
      replicas: () => replicas,
      read: () => heartbeat(replicas.includes(name) ? 7 : null),
      onHeartbeat: (from, { replica }) => heard.push(`${name} ${from} ${replica?.appliedIndex ?? null}`),
    });
    nodes.set(name, heartbeats);
  }
  const pass = async (seconds: number, routing: readonly string[]): Promise<readonly string[]> => {
    asked.length = 0;
    for (let i = 0; i < seconds * 10; i++) {
      for (const name of routing) nodes.get(name)?.routed();
      await clock.advance(100);
      await settle();
    }
    return [...asked];
  };
  return { clock, pass, heard, nodes };
}

describe('heartbeats', () => {
  it('go once a second from nodes that route queries to replicas, and inform both sides', async () => {
    const { pass, heard } = makeNodes(['n1', 'n2', 'n3', 'n4']);
    expect(await pass(10, [])).toEqual([]);
    const asked = await pass(10, ['n4']);
    expect(asked.filter((one) => one === 'n4 n1')).toHaveLength(11);
    expect(new Set(asked)).toEqual(new Set(['n4 n1', 'n4 n2']));
    expect(new Set(heard)).toEqual(new Set(['n4 n4 null', 'n4 n1 7', 'n4 n2 7', 'n1 n4 null', 'n2 n4 null']));
  });

  it('stop with the queries, so that connections become idle', async () => {
    const { pass } = makeNodes(['n1', 'n2', 'n3']);
    await pass(3, ['n3']);
    await pass(2, []);
    expect(await pass(30, [])).toEqual([]);
    expect(await pass(0.5, ['n3'])).toHaveLength(2);
  });

  it('are sent once per pair of replicas', async () => {
    const { pass } = makeNodes(['n1', 'n2']);
    const asked = await pass(20, ['n1', 'n2']);
    expect(asked.length).toBeGreaterThanOrEqual(19);
    expect(asked.length).toBeLessThanOrEqual(22);
  });

  it('are rejected if malformed', () => {
    const good = body.encode(heartbeat(3, 5));
    expect(body.decode(good)).toEqual(heartbeat(3, 5));
    const bad = [{}, heartbeat(-1), heartbeat(0.5), heartbeat(3, -5), { replica: null, demand: { keys: 5 } }];
    const bytes = [Uint8Array.of(1, 2), ...bad.map((one) => body.encode(one as Heartbeat))];
    for (const one of bytes)
      expect(() => body.decode(one)).toThrow(expect.objectContaining({ code: 'MANAGER_MESSAGE_REFUSED' }));
  });
});

it('a query that is routed after stop() sets no timer', () => {
  const { clock, nodes } = makeNodes(['n1']);
  nodes.get('n1')?.stop();
  nodes.get('n1')?.routed();
  expect(clock.waiting.size).toBe(0);
});
