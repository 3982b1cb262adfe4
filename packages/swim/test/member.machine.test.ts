import { describe, expect, it } from 'vitest';
import type { MemberEvent } from '../src/core/member.machine.ts';
import type { Alive, Dead, Suspect } from '../src/core/messages.ts';
import { memberMachine } from '../src/machines.ts';
import { Rig } from './machine-rig.ts';

const address = { host: '10.0.0.9', port: 7946 };
const nothing = new Uint8Array(0);
const alive = (incarnation: number): Alive => ({
  type: 'alive',
  incarnation,
  node: 'x',
  address,
  meta: nothing,
  vsn: nothing,
});
const suspect = (incarnation: number): Suspect => ({ type: 'suspect', incarnation, node: 'x', from: 'a' });
const dead = (incarnation: number, from = 'a'): Dead => ({ type: 'dead', incarnation, node: 'x', from });

// The recorded incarnation is 5.
const heard = (
  incarnation: number,
  elsewhere = false,
  reclaimable = false,
  vouched = false,
): MemberEvent => ({
  type: 'ALIVE_HEARD',
  claim: alive(incarnation),
  known: 5,
  elsewhere,
  reclaimable,
  vouched,
});
const accused = (incarnation: number, isNewAccuser = true, timeoutMs = 400): MemberEvent => ({
  type: 'SUSPECT_HEARD',
  claim: suspect(incarnation),
  known: 5,
  isNewAccuser,
  timeoutMs,
  freshTimeoutMs: 1000,
});
const died = (incarnation: number): MemberEvent => ({
  type: 'DEAD_HEARD',
  claim: dead(incarnation),
  known: 5,
});
const left = (incarnation: number): MemberEvent => ({
  type: 'LEFT_HEARD',
  claim: dead(incarnation, 'x'),
  known: 5,
});

const inState = (state: 'alive' | 'suspect' | 'dead' | 'left'): Rig<typeof memberMachine> => {
  const rig = Rig.entity(memberMachine);
  if (state === 'suspect') rig.send(accused(5));
  if (state === 'dead') rig.send(died(5));
  if (state === 'left') rig.send(left(5));
  expect(rig.state).toBe(state);
  return rig;
};

describe('a member that is alive', () => {
  it('accepts a newer record, and ignores one with the known incarnation', () => {
    const rig = inState('alive');
    expect(rig.send(heard(6))).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(6), notice: 'Updated' });
    expect(rig.send(heard(5))).toEqual([]);
    expect(rig.state).toBe('alive');
  });

  it('keeps its name against another address, however new the claim', () => {
    const rig = inState('alive');
    expect(rig.send(heard(9, true, true))).toEqual(['reportConflict']);
    expect(rig.state).toBe('alive');
  });

  it('becomes suspect on an accusation of its current incarnation, not of an older one', () => {
    const rig = inState('alive');
    expect(rig.send(accused(4))).toEqual([]);
    expect(rig.state).toBe('alive');
    expect(rig.send(accused(5))).toEqual(['startSuspicion']);
    expect(rig.state).toBe('suspect');
    expect(rig.timers).toEqual([400]);
  });

  it('accepts a dead or left claim for its current incarnation, not for an older one', () => {
    const rig = inState('alive');
    expect(rig.send(died(4))).toEqual([]);
    expect(rig.send(left(4))).toEqual([]);
    expect(rig.state).toBe('alive');
    expect(rig.send(died(5))).toEqual(['acceptDeath']);
    expect(rig.state).toBe('dead');
    const other = inState('alive');
    expect(other.send(left(6))).toEqual(['acceptLeave']);
    expect(other.state).toBe('left');
  });

  it('is not reaped', () => {
    const rig = inState('alive');
    expect(rig.send({ type: 'REAP_DUE' })).toEqual([]);
    expect(rig.state).toBe('alive');
  });
});

describe('a member that is suspect', () => {
  it('is declared dead when the suspicion times out', () => {
    const rig = inState('suspect');
    expect(rig.elapse()).toEqual(['declareDead']);
    expect(rig.state).toBe('dead');
    expect(rig.timers).toEqual([]);
  });

  it('refutes with a higher incarnation, which cancels the timer, but not with the same one', () => {
    const rig = inState('suspect');
    expect(rig.send(heard(5))).toEqual([]);
    expect(rig.state).toBe('suspect');
    expect(rig.send(heard(6))).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(6), notice: 'Updated' });
    expect(rig.state).toBe('alive');
    expect(rig.timers).toEqual([]);
  });

  it('is not refuted from another address', () => {
    const rig = inState('suspect');
    expect(rig.send(heard(6, true))).toEqual(['reportConflict']);
    expect(rig.state).toBe('suspect');
    expect(rig.timers).toEqual([400]);
  });

  it('has less time left with each new accuser', () => {
    const rig = inState('suspect');
    expect(rig.send(accused(5, true, 150))).toEqual(['confirmSuspicion']);
    expect(rig.state).toBe('suspect');
    expect(rig.timers).toEqual([150]);
  });

  it('ignores a repeated accuser and a stale accusation', () => {
    const rig = inState('suspect');
    expect(rig.send(accused(5, false, 100))).toEqual([]);
    expect(rig.send(accused(4, true, 100))).toEqual([]);
    expect(rig.timers).toEqual([400]);
  });

  it('gets the full timeout again when a newer incarnation is accused', () => {
    const rig = inState('suspect');
    expect(rig.send(accused(6, false, 10))).toEqual(['startSuspicion']);
    expect(rig.state).toBe('suspect');
    expect(rig.timers).toEqual([1000]);
  });

  it('accepts another member’s dead claim and its own leave, unless they are stale', () => {
    const rig = inState('suspect');
    expect(rig.send(died(4))).toEqual([]);
    expect(rig.send(left(4))).toEqual([]);
    expect(rig.state).toBe('suspect');
    expect(rig.send(died(5))).toEqual(['acceptDeath']);
    expect(rig.state).toBe('dead');
    expect(rig.timers).toEqual([]);
    const other = inState('suspect');
    expect(other.send(left(5))).toEqual(['acceptLeave']);
    expect(other.state).toBe('left');
    expect(other.timers).toEqual([]);
  });
});

describe('a member that is proved to be at another address', () => {
  it.each([
    ['alive', 'Updated'],
    ['suspect', 'Updated'],
    ['dead', 'Joined'],
    ['left', 'Joined'],
  ] as const)('is readmitted there immediately when it was %s', (state, notice) => {
    const rig = inState(state);
    // After the restart, its incarnations start over.
    expect(rig.send(heard(1, true, false, true))).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(1), notice });
    expect([rig.state, rig.timers]).toEqual(['alive', []]);
  });
});

describe('a member that is dead', () => {
  it('is revived by a newer incarnation, not by a replay of its own', () => {
    const rig = inState('dead');
    expect(rig.send(heard(5))).toEqual([]);
    expect(rig.state).toBe('dead');
    expect(rig.send(heard(6))).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(6), notice: 'Joined' });
    expect(rig.state).toBe('alive');
  });

  it('keeps its name from other addresses until it has been dead for long enough', () => {
    const rig = inState('dead');
    expect(rig.send(heard(6, true, false))).toEqual(['reportConflict']);
    expect(rig.state).toBe('dead');
    expect(rig.send(heard(1, true, true))).toEqual(['acceptAlive']);
    expect(rig.state).toBe('alive');
  });

  it('ignores accusations and repeated dead claims', () => {
    const rig = inState('dead');
    expect([rig.send(accused(9)), rig.send(died(9))]).toEqual([[], []]);
    expect(rig.state).toBe('dead');
  });

  it('becomes left when its leave arrives late, unless the leave is from an older incarnation', () => {
    const rig = inState('dead');
    expect(rig.send(left(4))).toEqual([]);
    expect(rig.state).toBe('dead');
    expect(rig.send(left(5))).toEqual(['acceptLeave']);
    expect(rig.acts[0]?.params).toEqual({ claim: dead(5, 'x') });
    expect(rig.state).toBe('left');
  });

  it('is reaped when due', () => {
    const rig = inState('dead');
    expect(rig.send({ type: 'REAP_DUE' })).toEqual(['forget']);
    expect(rig.state).toBe('reaped');
  });
});

describe('a member that left', () => {
  it('rejoins with a newer incarnation, or much later from another address, but not through late gossip', () => {
    const rig = inState('left');
    expect(rig.send(heard(5))).toEqual([]);
    expect(rig.state).toBe('left');
    expect(rig.send(heard(6))).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(6), notice: 'Joined' });
    expect(rig.state).toBe('alive');
    const other = inState('left');
    expect(other.send(heard(1, true, true))).toEqual(['acceptAlive']);
    expect(other.state).toBe('alive');
  });

  it('is accepted at another address once the old one does not respond', () => {
    const rig = inState('left');
    expect(rig.send(heard(9, true))).toEqual(['pingOldAddress']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(9) });
    expect(rig.state).toBe('left');
    expect(rig.send({ type: 'OLD_ADDRESS_ACKED', claim: alive(9) })).toEqual(['reportConflict']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(9) });
    expect(rig.state).toBe('left');
    expect(rig.send({ type: 'OLD_ADDRESS_TIMEOUT', claim: alive(9) })).toEqual(['acceptAlive']);
    expect(rig.acts[0]?.params).toEqual({ claim: alive(9), notice: 'Joined' });
    expect(rig.state).toBe('alive');
  });

  it.each(['alive', 'suspect', 'dead'] as const)(
    'and has since become %s ignores the result of the address check',
    (state) => {
      const rig = inState(state);
      expect(rig.send({ type: 'OLD_ADDRESS_TIMEOUT', claim: alive(9) })).toEqual([]);
      expect(rig.send({ type: 'OLD_ADDRESS_ACKED', claim: alive(9) })).toEqual([]);
      expect(rig.state).toBe(state);
    },
  );

  it('can no longer fail, and is reaped when due', () => {
    const rig = inState('left');
    expect([rig.send(accused(9)), rig.send(died(9)), rig.send(left(9))]).toEqual([[], [], []]);
    expect(rig.state).toBe('left');
    expect(rig.send({ type: 'REAP_DUE' })).toEqual(['forget']);
    expect(rig.state).toBe('reaped');
  });
});
