/** A node that first reads an empty control store learns the ID of its history only later. */
import { expect, test, vi } from 'vitest';
import type { Commit, ControlStore, News } from '../src/store/control-store.ts';
import { formatRecord } from '../src/store/keys.ts';
import { MemoryStore } from '../src/store/memory-store.ts';
import { RestoreGuard } from '../src/store/restore-guard.ts';

const ignore = () => undefined;
const beginHistory = (id: string): Commit => ({
  if: [],
  put: [formatRecord.put('', { version: 0, era: 1, id })],
  remove: [],
});

function guardOnEmptyStore() {
  const [first, second] = [new MemoryStore().controlStore(), new MemoryStore().controlStore()];
  second.commit(beginHistory('second'), ignore);
  const current: ControlStore = { ...first };
  const onNewHistory = vi.fn<(isExpected: boolean) => void>();
  const guard = new RestoreGuard(current, onNewHistory);
  guard.read([], ignore);
  return { first, second, current, guard, onNewHistory };
}

test.each(['watch', 'commit'])(
  'detects the replacement of a store that it knows only from a %s',
  (source) => {
    const { first, second, current, guard, onNewHistory } = guardOnEmptyStore();
    if (source === 'watch') guard.watch(0, ignore);
    (source === 'watch' ? first : guard).commit(beginHistory('first'), ignore);
    Object.assign(current, second);
    guard.read([], ignore);
    expect(onNewHistory.mock.calls).toEqual([[false]]);
  },
);

test('resets a watch that delivers another history than the last read', () => {
  const { first, second, current, guard } = guardOnEmptyStore();
  const events: News[] = [];
  guard.watch(0, (news) => events.push(news));
  Object.assign(current, second);
  guard.read([], ignore);
  first.commit(beginHistory('first'), ignore);
  first.commit({ if: [], put: [{ key: 'slot/1', value: '{}' }], remove: [] }, ignore);
  expect(events).toEqual([{ type: 'reset' }]);
});

test('ignores the ID in a refused commit', () => {
  const { first, guard, onNewHistory } = guardOnEmptyStore();
  first.commit(beginHistory('first'), ignore);
  guard.commit({ ...beginHistory('loser'), if: [{ key: formatRecord.key(), revision: 0 }] }, ignore);
  guard.read([], ignore);
  expect(onNewHistory).not.toHaveBeenCalled();
});

test('accepts a late response from before the history began', () => {
  const { first, current, guard, onNewHistory } = guardOnEmptyStore();
  const responses: (() => void)[] = [];
  current.read = (spans, done) => first.read(spans, (outcome) => responses.unshift(() => done(outcome)));
  const accepted: boolean[] = [];
  guard.read([], ({ ok }) => accepted.push(ok));
  guard.commit(beginHistory('first'), ignore);
  guard.read([], ({ ok }) => accepted.push(ok));
  for (const respond of responses) respond();
  expect(accepted).toEqual([true, true]);
  expect(onNewHistory).not.toHaveBeenCalled();
});
