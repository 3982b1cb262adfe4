// What the markers of a replay cost, and which entry they blame.
import { toPromise } from '@cluster/core/support';
import { World } from '@cluster/sim';
import type { StateMachine } from '@cluster/transactions';
import { expect, it } from 'vitest';
import { ApplyGuard, type GuardedReplica } from '../../../src/replication/containment/apply-guard.ts';

const [log, entries] = ['a000000000001', 10_000];
const command = new Uint8Array(1);
const batch = {
  entries: Array.from({ length: entries }, (_, at) => ({ index: at + 1, term: 1, session: null, command })),
  sessions: [],
  lastIndex: entries,
};

type Condition = (group: number, index: number) => boolean;

/** A host whose state machines keep nothing. By default, they take 1 ms for a batch, and die at its start. */
function hostOf(groups: readonly number[], { applyMs = 1, deathMs = 0 } = {}) {
  const world = new World({ seed: 1, disk: { syncMs: 2, stallRate: 0 } });
  let guard: ApplyGuard;
  world.spawn(
    'n1',
    ({ clock, disk }) => {
      guard = new ApplyGuard({ clock, disk, groups, logger: { log: () => undefined } });
      return {};
    },
    { down: true },
  );
  /** Starts the host, and replays every group until the power fails, at the latest at the end. */
  const replay = async (
    diesAt: Condition = () => false,
    hangsAt: Condition = () => false,
    killMs = Infinity,
  ) => {
    world.restart('n1');
    const beganMs = world.nowMs;
    let die = (): void => undefined;
    const died = new Promise<'died'>((resolve) => (die = () => resolve('died')));
    if (killMs < Infinity) world.after(killMs, die);
    const open = async (group: number): Promise<GuardedReplica> => {
      const inner: StateMachine = {
        restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
        apply: (part, done) => {
          const has = (condition: Condition): boolean =>
            part.entries.some(({ index }) => condition(group, index));
          if (has(diesAt)) world.after(deathMs, die);
          else if (!has(hangsAt))
            world.after(applyMs, () => done({ ok: true, value: part.entries.map(() => command) }));
        },
      };
      const replica = await guard.open(group, inner, entries, () => true);
      replica.started(() => ({ log, firstIndex: 1, appliedIndex: 0, lastIndex: entries }));
      return replica;
    };
    const run = (replica: GuardedReplica): Promise<unknown> =>
      toPromise<readonly Uint8Array[]>((done) => replica.stateMachine.apply(batch, done)).then(
        ({ length }) => length,
        () => 'held',
      );
    const replicas = await world.settle(Promise.all(groups.map(open)));
    const outcome = await world.settle(Promise.race([died, Promise.all(replicas.map(run))]), 600_000);
    const held = groups.map((group) => guard.heldEntry(group, log));
    world.crash('n1');
    return { outcome, held, ms: world.nowMs - beganMs };
  };
  const store = (state: object): void =>
    world
      .diskOf('n1')
      .writeFile(
        '_cluster.apply',
        new TextEncoder().encode(JSON.stringify({ isRunning: true, restarts: [[3, 2]], ...state })),
      );
  return { world, replay, store, guard: () => guard };
}

it.each([
  [1, 3000],
  [100, 30_000],
])('replays %i groups within %i ms after any number of kills, and holds none', async (count, msMax) => {
  const groups = Array.from({ length: count }, (_, at) => 3 + at);
  const { replay } = hostOf(groups);
  for (const at of count === 1 ? [1, 5000, 1, 9000, 3000] : [1, 100])
    expect((await replay((_, index) => index === at)).outcome).toBe('died');
  const { held, ms, outcome } = await replay();
  expect([outcome, held]).toEqual([groups.map(() => entries), groups.map(() => null)]);
  expect(ms).toBeLessThan(msMax);
});

it.each([1, 777, entries])(
  'holds only the group of the crashing entry %i, after three exits',
  async (bad) => {
    const { replay } = hostOf([3, 4, 5]);
    const crashes = (group: number, index: number): boolean => group === 4 && index === bad;
    for (let exits = 0; exits < 3; exits++)
      expect(await replay(crashes)).toMatchObject({ outcome: 'died', held: [null, null, null] });
    expect(await replay(crashes)).toMatchObject({
      outcome: [entries, 'held', entries],
      held: [null, bad, null],
    });
  },
);

it('holds no other group for an entry that ends the process only after its turn', async () => {
  const { replay } = hostOf([3, 4, 5], { applyMs: 500, deathMs: 7000 });
  const crashes = (group: number, index: number): boolean => group === 3 && index === 1;
  for (let exits = 0; exits < 4; exits++)
    expect(await replay(crashes)).toMatchObject({ outcome: 'died', held: [null, null, null] });
  expect(await replay(crashes)).toMatchObject({ outcome: ['held', entries, entries], held: [1, null, null] });
});

it('holds a crashing entry beside an endless one', async () => {
  const { replay, store } = hostOf([3, 4]);
  const narrowed = [3, 4].map((group) => ({ group, first: 1, last: 10 }));
  store({ markers: [], holds: [], narrowed });
  const [crashes, hangs] = [(group: number) => group === 4, (group: number) => group === 3];
  for (const held of [null, null, 1])
    expect((await replay(crashes, hangs, held === null ? Infinity : 1000)).held).toEqual([null, held]);
});

it('holds the entry that a marker of 0.9 names', async () => {
  const { replay, store } = hostOf([3]);
  store({ markers: [{ group: 3, index: 9, log }], holds: [] });
  expect(await replay()).toMatchObject({ outcome: ['held'], held: [9] });
});

it('holds a new generation at the entry that its predecessor has applied', async () => {
  const { replay, store } = hostOf([3]);
  const holds = [{ group: 3, index: 1, log: 'b000000000001', reason: 'applied' }];
  store({ markers: [{ group: 3, index: 1, log }], holds });
  expect(await replay((_, index) => index === 1)).toMatchObject({ outcome: ['held'], held: [1] });
});

it('reports the entries before a crashing one as applied, also before it has replayed them', async () => {
  const { guard, store, world } = hostOf([3]);
  store({ markers: [{ group: 3, index: 9, log }], holds: [{ group: 3, index: 5, log, reason: 'applied' }] });
  world.restart('n1');
  await world.settle(guard().open(3, {} as StateMachine, entries, () => true));
  expect([5, 8, 9, 10].map((index) => guard().stateOf(3, log, index))).toEqual([
    'applied',
    'applied',
    'held',
    'pending',
  ]);
});
