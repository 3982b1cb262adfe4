import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CallbackList } from '../src/support.ts';

it('holds what a Set holds, in the same order', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.nat(8), { freq: 2 }), { size: 'medium' }), (steps) => {
      const list = new CallbackList();
      const set = new Set<number>();
      const links: ReturnType<CallbackList['add']>[] = [];
      const ran: number[] = [];
      for (const step of steps) {
        const at = step ?? links.length;
        const link = links[at];
        if (step === null) {
          links.push(list.add(() => void ran.push(at)));
          set.add(at);
        }
        expect(link !== undefined && list.delete(link)).toBe(step !== null && set.delete(at));
        list.runAll();
        expect([ran.splice(0), list.isEmpty]).toEqual([[...set], set.size === 0]);
      }
    }),
  );
});

it('lets a callback delete itself and others, and add more', () => {
  const list = new CallbackList();
  const ran: string[] = [];
  const first = list.add(() => {
    list.delete(first);
    list.delete(second);
    list.add(() => void ran.push('late'));
  });
  const second = list.add(() => void ran.push('second'));
  list.add(() => void ran.push('third'));
  list.runAll();
  expect(ran).toEqual(['third']);
});
