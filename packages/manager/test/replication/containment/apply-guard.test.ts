// What the markers of a replay cost, and which entry they blame.
import { toPromise } from '@cluster/core';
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

/** A host whose state machines keep nothing, and take 1 ms for a batch. */
function hostOf(groups: readonly number[]) {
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
  const replay = async (diesAt: (group: number, index: number) => boolean = () => false) => {
    world.restart('n1');
    const beganMs = world.nowMs;
    let die = (): void => undefined;
    const died = new Promise<'died'>((resolve) => (die = () => resolve('died')));
    const open = async (group: number): Promise<GuardedReplica> => {
      const inner: StateMachine = {
        restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
        apply: (part, done) =>
          part.entries.some(({ index }) => diesAt(group, index))
            ? die()
            : void world.after(1, () => done({ ok: true, value: part.entries.map(() => command) })),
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
    const outcome = await world.settle(Promise.race([died, Promise.all(replicas.map(run))]));
    const held = groups.map((group) => guard.heldEntry(group, log));
    world.crash('n1');
    return { outcome, held, ms: world.nowMs - beganMs };
  };
  return { world, replay };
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

it('holds the entry that a marker of 0.9 names', async () => {
  const { replay, world } = hostOf([3]);
  const state = { isRunning: true, restarts: [[3, 2]], markers: [{ group: 3, index: 9, log }], holds: [] };
  world.diskOf('n1').writeFile('_cluster.apply', new TextEncoder().encode(JSON.stringify(state)));
  expect(await replay()).toMatchObject({ outcome: ['held'], held: [9] });
});
