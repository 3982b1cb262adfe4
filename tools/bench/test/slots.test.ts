import { toPromise } from '@cluster/core';
import type { ByteSource, SnapshotMeta } from '@cluster/raft';
import { expect, it } from 'vitest';
import { putCommand } from '../src/raft/key-value.ts';
import { Slots } from '../src/raft/slots.ts';

const withPuts = (...puts: readonly (readonly [string, number[]])[]): Slots => {
  const slots = new Slots();
  const commands = puts.map(([key, value]) => putCommand(key, Uint8Array.from(value)));
  const entries = commands.map((command, at) => ({ index: at + 1, term: 1, command, session: null }));
  slots.apply({ entries, sessions: [], lastIndex: entries.length }, () => undefined);
  return slots;
};

const imageOf = (slots: Slots): Promise<ByteSource> => toPromise((done) => slots.images.take(done));

it('an image has the last put of each slot, and replaces the state of another node', async () => {
  const [one, other] = [withPuts(['b', [2, 2]], ['a', [1, 1]], ['a', [3]]), withPuts(['c', [4]])];
  const taken = await imageOf(one);
  await toPromise<void>((done) => other.images.install({} as SnapshotMeta, taken, done));
  const again = await imageOf(other);
  const image = await toPromise<Uint8Array | null>((done) => again.next(done));
  // length of the put, length of the key, key, value
  expect([...(image ?? [])]).toEqual([3, 0, 1, 97, 3, 4, 0, 1, 98, 2, 2]);
});
