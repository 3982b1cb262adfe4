import { expect, it } from 'vitest';
import { chunkName } from '../src/chunk-names.ts';

it.each<[string, Record<string, string[]>]>([
  ['node/table', { 'node/table': ['errors'] }],
  ['replica', { errors: [], 'core/log': ['errors'], replica: ['core/log'], unrelated: [] }],
  ['backoff-etc', { fifo: [], deadline: [], backoff: ['elsewhere'] }],
  ['core/machines-etc', { 'core/vote/role.machine': ['quorum'], 'core/log/read.machine': [], quorum: [] }],
  ['machines', { 'locks/claim.machine': [], 'locksmith/once.machine': [] }],
  ['slots/slot.machine', { 'slots/slot.machine': [] }],
])('a chunk is named %s, whatever the order of its modules', (name, modules) => {
  expect(chunkName(new Map(Object.entries(modules)))).toBe(name);
  expect(chunkName(new Map(Object.entries(modules).toReversed()))).toBe(name);
});
