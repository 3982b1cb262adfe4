import { SimulationFailure, World } from '@cluster/sim';
import type { Member, MemberState } from '@cluster/swim';
import { describe, expect, test } from 'vitest';
import { SwimChecker } from '../src/swim/checker.ts';
import { plantedBugs } from '../src/planted-bugs.ts';
import { swimWorld } from '../src/swim/swim-world.ts';

const quietly = { trace: false, started: () => undefined };

const member = (name: string, state: MemberState, incarnation: number): Member => ({
  name,
  address: { host: '10.0.0.1', port: 1 },
  state,
  incarnation,
  tags: {},
  lastSeenMs: 0,
  stateChangedMs: 0,
});

/** A stub member `a` whose view the test sets, and a member `b` in that view. */
function stage(keepsIncarnation = false) {
  const world = new World({ seed: 1 });
  const checker = new SwimChecker(world, 2);
  const own = { incarnation: 3 };
  let others: Member[] = [];
  const start = (): void =>
    checker.started(
      'b',
      {
        self: () => member('b', 'Alive', own.incarnation),
        members: () => [member('b', 'Alive', own.incarnation)],
      },
      keepsIncarnation,
    );
  checker.started(
    'a',
    { self: () => member('a', 'Alive', 1), members: () => [member('a', 'Alive', 1), ...others] },
    false,
  );
  start();
  /** Sets `a`'s view of the other members; returns the violated invariant, or null. */
  const says = (...members: Member[]): string | null => {
    others = members;
    return run(() => undefined);
  };
  const run = (body: () => void): string | null => {
    try {
      // Twice, so that both members have been checked.
      for (let turn = 0; turn < 2; turn++) {
        world.after(1, turn === 0 ? body : () => undefined);
        world.runFor(2);
      }
      return null;
    } catch (error) {
      if (error instanceof SimulationFailure) return error.invariant;
      throw error;
    }
  };
  return { checker, own, says, run, start };
}

describe('the SWIM checker', () => {
  test('accepts a suspicion, a death, and a return with a higher incarnation', () => {
    const { own, says } = stage();
    expect(says(member('b', 'Alive', 3))).toBeNull();
    expect(says(member('b', 'Suspect', 3))).toBeNull();
    expect(says(member('b', 'Dead', 3))).toBeNull();
    own.incarnation = 4;
    expect(says(member('b', 'Alive', 4))).toBeNull();
  });

  test.each(['Suspect', 'Dead', 'Left'] as const)(
    'rejects a return from %s at the same incarnation',
    (state) => {
      const { says } = stage();
      expect(says(member('b', state, 3))).toBeNull();
      expect(says(member('b', 'Alive', 3))).toBe('nobody returns without a higher incarnation');
    },
  );

  test('rejects a dead member that becomes merely suspected again', () => {
    const { says } = stage();
    expect(says(member('b', 'Dead', 3))).toBeNull();
    expect(says(member('b', 'Suspect', 3))).toBe('nobody returns without a higher incarnation');
  });

  test('accepts a change from dead to left, and rejects the reverse', () => {
    const { says } = stage();
    expect(says(member('b', 'Dead', 3))).toBeNull();
    expect(says(member('b', 'Left', 3))).toBeNull();
    expect(says(member('b', 'Dead', 3))).toBe('nobody returns without a higher incarnation');
  });

  test('rejects an incarnation that decreases', () => {
    const { says } = stage();
    expect(says(member('b', 'Alive', 3))).toBeNull();
    expect(says(member('b', 'Dead', 2))).toBe('incarnations never decrease');
  });

  test('rejects an incarnation that its owner never had', () => {
    const { says } = stage();
    expect(says(member('b', 'Suspect', 4))).toBe('only a member raises its own incarnation');
  });

  test('rejects more members than there are names', () => {
    const { says } = stage();
    expect(says(member('b', 'Alive', 3), member('c', 'Alive', 0))).toBe('the member table is bounded');
  });

  test('resets its state for a member that was forgotten', () => {
    const { checker, says } = stage();
    expect(says(member('b', 'Dead', 3))).toBeNull();
    checker.reaped('a', 'b');
    expect(says(member('b', 'Alive', 1))).toBeNull();
  });

  test('rejects a restart with a lower incarnation than before, when incarnations are persisted', () => {
    const { own, run, start } = stage(true);
    expect(run(() => undefined)).toBeNull();
    own.incarnation = 4;
    expect(run(start)).toBeNull();
    expect(run(start)).toBe('a restarted member begins above its former life');
  });
});

test.each([
  ['refutationsIgnored', 3, 'a refutation ends a suspicion'],
  ['deathsUntold', 22, 'a member that is heard from does not stay dead'],
  ['deadNeverSought', 1, 'a living, connected member does not stay dead'],
  ['suspicionsProlonged', 1, 'a suspicion ends in time'],
] as const)('the bug %s is found by seed %i: %s', { tags: ['fixed-seeds'] }, (bug, seed, invariant) => {
  expect(() => plantedBugs['swim']?.[bug]?.run(seed, quietly)).toThrow(invariant);
});

test('a member that has missed a refutation gets it with the next ping', () => {
  expect(() => swimWorld.run(71, quietly)).not.toThrow();
});
