import { expect, it } from 'vitest';
import { logEvent } from '../../src/events/event-log.ts';
import type { ClusterEvent } from '../../src/types.ts';

function logged(event: ClusterEvent): readonly unknown[] {
  const lines: unknown[] = [];
  logEvent({ log: (...line) => void lines.push(line) }, event);
  return lines;
}

it('a change of leader is a line with fields', () => {
  expect(logged({ type: 'LeaderChanged', leaderId: 'n1', term: 3, at: 1 })).toEqual([
    ['info', 'n1 leads term 3', { event: 'LeaderChanged', leaderId: 'n1', term: 3 }],
  ]);
});

it('the log does not say what an owner writes into its metadata', () => {
  const event = { type: 'MetadataChanged', nodeId: 'n1', key: 'k', value: 'secret', at: 1 } as const;
  expect(JSON.stringify(logged(event))).not.toContain('secret');
  expect(logged(event)).toHaveLength(1);
});

it('what the log of another part says is not said twice', () => {
  const error = Object.assign(new Error('x'), { line: 'x' }) as never;
  expect(logged({ type: 'LogFailed', error, at: 1 })).toEqual([]);
});
