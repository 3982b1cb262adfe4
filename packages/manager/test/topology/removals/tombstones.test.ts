import { expect, it } from 'vitest';
import { covers, merged } from '../../../src/topology/removals/tombstones.ts';

const dayMs = 86_400_000;
const tombstone = (nodeId: string, atMs: number) => ({
  nodeId,
  storage: { id: `${nodeId}.0`, log: 'ab' },
  atMs,
});
const never = () => false;

it('a tombstone covers only its own storage, in its own Raft log', () => {
  const storages = [
    { id: 'n1.0', log: 'ab' },
    { id: 'n1.0', log: null },
    { id: 'n1.0', log: 'cd' },
    { id: 'n1.1', log: 'ab' },
    null,
  ];
  expect(storages.map((storage) => covers(tombstone('n1', 0), storage))).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
  expect(storages.some((storage) => covers({ nodeId: 'n1', storage: null, atMs: 0 }, storage))).toBe(false);
});

it('a year of removals leaves the newest 256, in whichever order they arrive', () => {
  const all = Array.from({ length: 365 * 24 }, (_, hour) => tombstone(`pod${hour}`, (hour * dayMs) / 24));
  const kept = merged([], all, 365 * dayMs, never);
  expect(kept).toEqual(all.slice(-256).toReversed());
  expect(
    merged(merged([], all.slice(-100), 365 * dayMs, never), all.toReversed(), 365 * dayMs, never),
  ).toEqual(kept);
});

it('a tombstone expires after 30 days, unless its node may still be running', () => {
  const all = [tombstone('recent', 2 * dayMs), tombstone('running', 1), tombstone('stopped', 0)];
  const kept = merged(all, [], 31 * dayMs, ({ nodeId }) => nodeId === 'running');
  expect(kept.map(({ nodeId }) => nodeId)).toEqual(['recent', 'running']);
});
