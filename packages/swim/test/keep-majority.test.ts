/** The timers of keep-majority, on one node whose gossip view the test sets. */
import { World } from '@cluster/sim';
import { type Member, type QuorumConfigInput, QuorumEngine } from '@cluster/swim';
import { parseQuorumConfig } from '@cluster/swim/support';
import { describe, expect, it } from 'vitest';

/** A change of the view, in seconds since the start. */
type Change = readonly [atS: number, state: Member['state'] | 'Reaped', ...names: string[]];

/** What n1 is told within ten minutes, without repeated takeovers. The detection bound is 6 s for each member. */
function actsOf(size: number, changes: readonly Change[], config: Partial<QuorumConfigInput> = {}): string[] {
  const world = new World({ seed: 1 });
  const view = new Map<string, Member['state']>(
    Array.from({ length: size }, (_, i) => [`n${i + 1}`, 'Alive']),
  );
  const listeners = new Set<() => void>();
  const acts = new Map<string, number>();
  const record = (act: string): void => {
    if (!acts.has(act)) acts.set(act, Math.round(world.nowMs / 1000));
  };
  world.spawn('n1', ({ clock }) => {
    const engine: QuorumEngine = new QuorumEngine(
      parseQuorumConfig({ name: 'n1', strategy: 'keep-majority', ...config }),
      {
        clock,
        boot: '1',
        membership: {
          members: () => [...view].map(([name, state]) => ({ name, state })),
          onEvent: (listener) => {
            listeners.add(listener);
            return () => void listeners.delete(listener);
          },
          detectionBoundMs: (members) => 6000 * members,
        },
        owner: {
          standDown: (reason) => {
            record(`down ${reason}`);
            clock.setTimer(5000, () => engine.rejoin(`${world.nowMs}`));
          },
          takeOver: (names) => {
            for (const name of names) record(`takes ${name}`);
          },
        },
      },
    );
    engine.start();
    for (const [atS, state, ...names] of changes)
      clock.setTimer(atS * 1000, () => {
        for (const name of names)
          if (state === 'Reaped') view.delete(name);
          else view.set(name, state);
        for (const listener of listeners) listener();
      });
    return { stop: () => engine.stop() };
  });
  world.runFor(600_000);
  return [...acts].map(([act, atS]) => `${act} at ${atS}`);
}

/** The member is dead in the first half of each period. */
const flapping = (name: string, fromS: number, periodS: number): Change[] =>
  Array.from({ length: 1200 / periodS }, (_, i) => [
    fromS + (i * periodS) / 2,
    i % 2 === 0 ? 'Dead' : 'Alive',
    name,
  ]);

const crashes = ['n9', 'n8', 'n7', 'n6', 'n5'].map((name, i): Change => [10 + 45 * i, 'Dead', name]);

describe('by default, keep-majority', () => {
  it('takes over members that crash in sequence, each after the bound for the members that still count', () => {
    expect(actsOf(9, crashes)).toEqual([
      'takes n9 at 64',
      'takes n8 at 109',
      'takes n7 at 148',
      'takes n6 at 187',
      'takes n5 at 220',
    ]);
  });

  it.each([4, 20, 40])('takes over a crashed member on time while another flaps every %i s', (periodS) => {
    expect(actsOf(5, [[10, 'Dead', 'n5'], ...flapping('n4', 11, periodS)])).toEqual(['takes n5 at 40']);
  });

  it('takes over even if the majority depends on the flapping member', () => {
    // The timer pauses while n2 is dead, from 13 s to 23 s and from 33 s until the rejoin at 44 s.
    expect(actsOf(3, [[10, 'Dead', 'n3'], ...flapping('n2', 13, 20)])).toEqual([
      'down minority at 39',
      'takes n3 at 51',
    ]);
  });

  it('starts a new timer for a member that was back', () => {
    expect(
      actsOf(5, [
        [10, 'Dead', 'n5', 'n4'],
        [20, 'Alive', 'n5'],
        [21, 'Dead', 'n5'],
      ]),
    ).toEqual(['takes n4 at 40', 'takes n5 at 51']);
  });

  it('stands down, and takes nothing over, if the majority is gone when a timer expires', () => {
    expect(
      actsOf(5, [
        [10, 'Dead', 'n5'],
        [25, 'Dead', 'n4'],
        [39, 'Dead', 'n3'],
      ]),
    ).toEqual(['down minority at 40']);
  });

  it('does not count the time without quorum against a member that is revived last', () => {
    expect(
      actsOf(5, [
        [10, 'Dead', 'n3', 'n4', 'n5'],
        [200, 'Alive', 'n3'],
        [225, 'Alive', 'n4'],
      ]),
    ).toEqual(['down minority at 40', 'takes n5 at 230']);
  });

  it('waits for the stability window after it regains quorum, even if a timer had almost expired', () => {
    expect(
      actsOf(5, [
        [10, 'Dead', 'n5'],
        [38, 'Dead', 'n3', 'n4'],
        [39, 'Alive', 'n3', 'n4'],
      ]),
    ).toEqual(['takes n5 at 46']);
  });

  it('counts a reaped member until its own timer expires, also across an earlier takeover', () => {
    expect(
      actsOf(5, [
        [10, 'Dead', 'n5'],
        [20, 'Dead', 'n4'],
        [30, 'Reaped', 'n4', 'n5'],
      ]),
    ).toEqual(['takes n5 at 40', 'takes n4 at 50']);
  });
});

describe('an explicit stabilityMs', () => {
  it('is one window, which every change restarts', () => {
    expect(
      actsOf(
        5,
        [
          [10, 'Dead', 'n5'],
          [15, 'Dead', 'n4'],
        ],
        { stabilityMs: 7000 },
      ),
    ).toEqual(['takes n4 at 22', 'takes n5 at 22']);
  });

  it('stands a node down if members keep flapping', () => {
    expect(actsOf(5, [[10, 'Dead', 'n5'], ...flapping('n4', 11, 4)], { stabilityMs: 8000 })).toEqual([
      'down unstable at 25',
    ]);
  });
});
