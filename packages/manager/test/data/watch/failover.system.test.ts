import { ClusterError } from '@cluster/core';
import { expect, it } from 'vitest';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import { consume, Stage } from './stage.ts';

const voters = ['n1', 'n2', 'n3'];

/** Lets a test see and refuse a client's watch requests. */
const intercepting =
  (onWatch: (to: string) => Error | null) =>
  (messenger: MessengerComponent): MessengerComponent => ({
    ...messenger,
    request: (to, typeId, ...rest) => {
      const error = typeId === controlMessages.watch.id ? onWatch(to) : null;
      return error === null ? messenger.request(to, typeId, ...rest) : Promise.reject(error);
    },
  });

const faults: Record<string, (stage: Stage, node: string, others: string[]) => void> = {
  crashes: ({ world }, node) => world.crash(node),
  freezes: ({ world }, node) => world.pause(node),
  'is cut off from the other voters': ({ world }, node, others) => {
    for (const other of others) {
      world.cut(node, other);
      world.cut(other, node);
    }
  },
  'gets its entries late': ({ world }, node, others) => {
    for (const other of others) world.setLink(other, node, { delayMinMs: 8000, delayMeanMs: 8100 });
  },
  'stops applying': ({ databases }, node) => {
    Object.assign(databases.get(node)?.stateMachine ?? {}, { apply: () => undefined });
  },
};

it.each(Object.keys(faults).flatMap((fault) => [[fault, 'leader'] as const, [fault, 'follower'] as const]))(
  'a client leaves a replica that %s (a %s) within seconds, without a gap or a reset',
  async (fault, role) => {
    const stage = await Stage.start(voters);
    const source = stage.ranked[role === 'leader' ? 0 : 1];
    const others = voters.filter((name) => name !== source);
    let isPinned = true;
    const client = await stage.client(
      voters,
      intercepting((to) => (isPinned && to !== source ? new Error('not yet') : null)),
    );
    const { seen } = consume(client.watch());
    await stage.write(source, 'SET a 0');
    await stage.world.pass(5000);
    isPinned = false;
    seen.length = 0;
    faults[fault]?.(stage, source, others);
    await stage.write(others[0] as string, 'ADD a 1', 'ADD a 1');
    await stage.until('the changes arrive', () => seen.length >= 2, 4000);
    expect(seen).toEqual(['update a=1', 'update a=2']);
  },
);

it('a node whose replica is behind the cursor neither resets nor repeats, even if it is cut off', async () => {
  const stage = await Stage.start(voters);
  const [leader, behind, other] = stage.ranked;
  const first = consume(stage.at(leader).watch());
  await stage.world.pass(100);
  stage.world.partition([[behind], [leader, other]]);
  await stage.write(leader, 'SET a 1', 'SET b 1');
  await stage.world.pass(100);
  const resumed = consume(stage.at(behind).watch({ from: first.cursors.at(-1) }));
  await stage.write(leader, 'SET c 1');
  await stage.world.pass(15_000);
  expect(resumed).toMatchObject({ seen: [], end: null });
  stage.world.heal();
  await stage.until('it has caught up', () => resumed.seen.length > 0);
  expect(resumed.seen).toEqual(['insert c=1']);
});

it('skips nodes of the previous release, and fails if there are no others', async () => {
  const stage = await Stage.start(voters);
  const old = new Set(['n1', 'n2']);
  const unknown = new ClusterError({
    code: 'TRANSPORT_UNKNOWN_TYPE',
    fault: 'peer',
    message: 'No handler.',
    advice: '',
  });
  const client = await stage.client(
    voters,
    intercepting((to) => (old.has(to) ? unknown : null)),
  );
  const consumer = consume(client.watch());
  await stage.world.pass(100);
  await stage.write('n1', 'SET a 1');
  await stage.world.pass(100);
  expect(consumer).toMatchObject({ seen: ['reset', 'insert a=1'], end: null });
  old.add('n3');
  expect((await stage.outcome(client.watch().next())).code).toBe('MANAGER_WATCH_UNSUPPORTED');
});

it('an idle watch reads once per long poll', async () => {
  const stage = await Stage.start(voters);
  consume(stage.at('n2').watch());
  await stage.world.pass(6000);
  const { reads } = stage;
  await stage.world.pass(30_000);
  expect(stage.reads - reads).toBe(6);
});
