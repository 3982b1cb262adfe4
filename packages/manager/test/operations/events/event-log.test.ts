import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { logEvent } from '../../../src/operations/events/event-log.ts';
import { simulatedManager } from '../../../src/simulated.ts';
import type { ClusterEvent } from '../../../src/base/types.ts';

function logged(event: ClusterEvent): readonly unknown[] {
  const lines: unknown[] = [];
  logEvent({ log: (...line) => void lines.push(line) }, event);
  return lines;
}

it('a leader change is logged with structured fields', () => {
  expect(logged({ type: 'LeaderChanged', leaderId: 'n1', term: 3, at: 1 })).toEqual([
    ['info', 'n1 leads term 3', { event: 'LeaderChanged', leaderId: 'n1', term: 3 }],
  ]);
});

it('metadata values are not logged', () => {
  const event = { type: 'MetadataChanged', nodeId: 'n1', key: 'k', value: 'secret', at: 1 } as const;
  expect(JSON.stringify(logged(event))).not.toContain('secret');
  expect(logged(event)).toHaveLength(1);
});

it('an event that another component logs is not logged twice', () => {
  const error = Object.assign(new Error('x'), { line: 'x' }) as never;
  expect(logged({ type: 'LogFailed', error, at: 1 })).toEqual([]);
});

it('a node logs an election once, although Raft alone logs it too', async () => {
  const world = new World({ seed: 1 });
  const lines: string[] = [];
  const log = (_level: string, message: string, fields?: Readonly<Record<string, unknown>>): void => {
    if (fields?.['event'] === 'LeaderChanged') lines.push(message);
  };
  world.spawn('n1', (ports) => {
    void simulatedManager({ ...ports, logger: { log } }, {}).start();
    return {};
  });
  await world.pass(3000);
  expect(lines).toEqual(['n1 leads term 1']);
});
