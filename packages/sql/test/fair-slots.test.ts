import { type Priority, Ticket } from '@cluster/core/support';
import { expect, it } from 'vitest';
import { FairSlots, type SlotRequest } from '../src/node/threads/fair-slots.ts';
import { ports } from './support/ports.ts';

const file = { path: 'main' };
const take = (slots: FairSlots, request: SlotRequest): Promise<() => void> =>
  slots.take(request, (free) => free);

/** How many of the requests get a slot while none is freed. */
async function granted(slots: FairSlots, requests: readonly SlotRequest[]): Promise<number> {
  let count = 0;
  for (const request of requests) void slots.take(request, () => count++).catch(() => undefined);
  await Promise.resolve();
  return count;
}

const times = (length: number, request: (at: number) => SlotRequest): SlotRequest[] =>
  Array.from({ length }, (_, at) => request(at));

it("heavy work leaves a slot for the same caller's light work, and is not starved", async () => {
  const slots = new FairSlots(ports.backgroundClock, { max: 8, limitedMax: 6 });
  const taken: string[] = [];
  const run = async (name: string): Promise<() => void> => {
    const free = await take(slots, { file, isLimited: name.startsWith('heavy') });
    taken.push(name);
    return free;
  };
  const heavy = [run('heavy 1'), run('heavy 2'), run('heavy 3'), run('heavy 4')] as const;
  const light = [run('light 1'), run('light 2')] as const;
  (await light[0])();
  await light[1];
  expect(taken).toEqual(['heavy 1', 'heavy 2', 'heavy 3', 'light 1', 'light 2']);
  (await heavy[0])();
  await heavy[3];
  expect(taken.at(-1)).toBe('heavy 4');
});

it('reports how long the oldest caller has waited', async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) };
  const slots = new FairSlots(clock, { max: 2 });
  const free = await take(slots, { file });
  const second = take(slots, { file });
  nowMs = 3000;
  expect([slots.queuedMs(file), slots.queuedMs({ path: 'other' })]).toEqual([3000, 0]);
  free();
  await second;
  expect(slots.queuedMs(file)).toBe(0);
});

it.each([
  { isDivided: false, expected: 8 },
  { isDivided: true, expected: 4 },
])(
  'many callers of one database get $expected of 8 slots if isDivided is $isDivided',
  async ({ isDivided, expected }) => {
    const slots = new FairSlots(ports.backgroundClock, { max: 8, isDivided });
    expect(
      await granted(
        slots,
        times(20, (at) => ({ file, caller: `${at}` })),
      ),
    ).toBe(expected);
  },
);

it('a caller that fills its share in one shard can use other shards, and leaves a slot for other callers', async () => {
  const slots = new FairSlots(ports.backgroundClock, { max: 8, isDivided: true });
  expect(
    await granted(
      slots,
      times(20, () => ({ file })),
    ),
  ).toBe(4);
  expect(
    await granted(
      slots,
      times(20, (at) => ({ file: { path: `shard-${at}` } })),
    ),
  ).toBe(3);
  expect(await granted(slots, [{ file: { path: 'shard-19' }, caller: 'other' }])).toBe(1);
});

it('a closed database frees its slots, and its requests fail', async () => {
  const slots = new FairSlots(ports.backgroundClock, { max: 1, isDivided: true });
  await take(slots, { file });
  const [own, other] = [take(slots, { file }), take(slots, { file: { path: 'other' } })];
  slots.close(file);
  await expect(own).rejects.toMatchObject({ code: 'SQL_DATABASE_FAILED' });
  await expect(other).resolves.toBeTypeOf('function');
});

const ticketFor = (priority: Priority): Ticket => new Ticket(ports.backgroundClock, priority);

it.each([
  ['one caller', 3, () => ({ file })],
  ['many callers', 6, (at: number) => ({ file, caller: `client/${at}` })],
] as const)('the Low work of %s leaves a slot for a higher priority', async (_name, count, request) => {
  const slots = new FairSlots(ports.backgroundClock, { max: 8 });
  const low = times(20, (at) => ({ ...request(at), ticket: ticketFor('Low') }));
  expect(await granted(slots, low)).toBe(count);
  expect(await granted(slots, [{ ...request(20), ticket: ticketFor('Normal') }])).toBe(1);
});

it.each([false, true])(
  "light Critical work overtakes the same caller's heavy work, which still gets turns (limited: %s)",
  async (limits) => {
    const slots = new FairSlots(ports.backgroundClock, { max: 2 });
    const free = await take(slots, { file });
    const order: Priority[] = [];
    const run = async (priority: Priority, isHeavy: boolean): Promise<void> => {
      const leave = await take(slots, {
        file,
        isHeavy,
        isLimited: isHeavy && limits,
        ticket: ticketFor(priority),
      });
      order.push(priority);
      leave();
    };
    const all = [
      run('Normal', true),
      run('Low', true),
      ...Array.from({ length: 20 }, () => run('Critical', false)),
    ];
    free();
    await Promise.all(all);
    expect([order.indexOf('Low'), order.indexOf('Normal')]).toEqual(limits ? [16, 15] : [15, 16]);
  },
);

it("heavy Low work leaves a slot for the same caller's heavy Critical work", async () => {
  const slots = new FairSlots(ports.backgroundClock, { max: 8, limitedMax: 6 });
  const heavy = (priority: Priority): SlotRequest => ({ file, isLimited: true, ticket: ticketFor(priority) });
  expect(
    await granted(
      slots,
      times(20, () => heavy('Low')),
    ),
  ).toBe(2);
  expect(await granted(slots, [heavy('Critical')])).toBe(1);
});

it('light work gets the slot that heavy work may not take, also when priorities are mixed', async () => {
  const slots = new FairSlots(ports.backgroundClock, { max: 8, limitedMax: 6 });
  await granted(
    slots,
    times(4, () => ({ file, isLimited: true })),
  );
  const free = await take(slots, { file });
  const order: string[] = [];
  const run = (name: string, priority: Priority, isLimited: boolean): void =>
    void slots.take({ file, isLimited, ticket: ticketFor(priority) }, (leave) => {
      order.push(name);
      leave();
    });
  run('Normal light', 'Normal', false);
  run('High heavy', 'High', true);
  run('High light', 'High', false);
  free();
  await new Promise((resolve) => setImmediate(resolve));
  expect(order).toEqual(['High light', 'Normal light']);
});
