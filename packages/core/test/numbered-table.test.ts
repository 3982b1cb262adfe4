import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { Prng } from '../src/index.ts';
import { NumberedTable } from '../src/support.ts';

describe('a numbered table', () => {
  it.each([1, 64, 0x10_0000, 2 ** 32, 2 ** 40 + 1])('behaves like a Map with keys %i apart', (stride) => {
    const prng = Prng.fromSeed(stride % 1000);
    const table = new NumberedTable<number>();
    const model = new Map<number, number>();
    for (let step = 0; step < 6000; step++) {
      // Mostly the next number and the oldest, sometimes any.
      const any = (): number => prng.below(step + 1) * stride;
      const added = prng.chance(0.8) ? step * stride : any();
      table.set(added, step);
      model.set(added, step);
      const taken = prng.chance(0.8) ? (model.keys().next().value ?? 0) : any();
      assert.equal(table.take(taken), model.get(taken));
      model.delete(taken);
      const asked = any();
      assert.equal(table.get(asked), model.get(asked));
      assert.equal(table.size, model.size);
    }
    expect(model.size).toBeGreaterThan(10);
    expect(table.entries()).toEqual([...model].sort((a, b) => a[0] - b[0]));
    expect(new NumberedTable(model).values()).toEqual(table.values());
    table.clear();
    expect([table.size, table.entries()]).toEqual([0, []]);
  });

  it('keeps working after a burst has ended', () => {
    const table = new NumberedTable(Array.from({ length: 10_000 }, (_, number) => [number, `${number}`]));
    for (let number = 0; number < 10_000; number++) assert.equal(table.take(number), `${number}`);
    table.set(10_000, 'next');
    expect(table.entries()).toEqual([[10_000, 'next']]);
  });
});
