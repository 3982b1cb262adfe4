/** The small machines, transition by transition: address check, rejoin after a restart, and name conflict. */
import { describe, expect, it } from 'vitest';
import { checkMachine, conflictMachine, rejoinMachine } from '../src/machines.ts';
import { Rig } from './machine-rig.ts';

describe('an address check', () => {
  it('succeeds with the first ack', () => {
    const rig = Rig.entity(checkMachine);
    expect(rig.state).toBe('pinging');
    expect(rig.send({ type: 'ACK_RECEIVED' })).toEqual(['confirm']);
    expect(rig.state).toBe('reachable');
  });

  it('retries while attempts are left, and reports silence after the last', () => {
    const rig = Rig.entity(checkMachine);
    expect(rig.send({ type: 'PING_TIMEOUT', attemptsLeft: 1 })).toEqual(['sendPing']);
    expect(rig.state).toBe('pinging');
    expect(rig.send({ type: 'PING_TIMEOUT', attemptsLeft: 0 })).toEqual(['reportUnreachable']);
    expect(rig.state).toBe('unreachable');
  });
});

describe('rejoining through remembered peers', () => {
  const searching = (): Rig<typeof rejoinMachine> => {
    const rig = Rig.instance(rejoinMachine);
    expect(rig.state).toBe('settled');
    expect(rig.send({ type: 'MEMBERS_RESTORED', periodMs: 700 })).toContain('contactKnownMembers');
    expect(rig.state).toBe('searching');
    return rig;
  };

  it('retries in every period', () => {
    const rig = searching();
    for (let i = 0; i < 3; i++) {
      expect(rig.timers).toEqual([700]);
      expect(rig.elapse()).toEqual(['contactKnownMembers']);
      expect(rig.state).toBe('searching');
    }
  });

  it.each([
    ['FOUND', ['keepMissing']],
    ['CANCELLED', []],
  ] as const)('ends with %s, and no timer is left', (type, acts) => {
    const rig = searching();
    expect(rig.send({ type })).toEqual(acts);
    expect(rig.state).toBe('settled');
    expect(rig.timers).toEqual([]);
  });
});

describe('rejoining when all other members are gone', () => {
  const deserted = (): Rig<typeof rejoinMachine> => {
    const rig = Rig.instance(rejoinMachine);
    expect(rig.send({ type: 'ISOLATED', periodMs: 500 })).not.toContain('contactLost');
    expect(rig.state).toBe('isolated');
    return rig;
  };

  it('doubles its backoff after each attempt, up to twelve periods', () => {
    const rig = deserted();
    for (const waitMs of [500, 1000, 2000, 4000, 6000, 6000]) {
      expect(rig.timers).toEqual([waitMs]);
      expect(rig.elapse()).toContain('contactLost');
      expect(rig.state).toBe('isolated');
    }
  });

  it.each(['FOUND', 'CANCELLED'] as const)('ends with %s, and no timer is left', (type) => {
    const rig = deserted();
    expect(rig.send({ type })).toEqual([]);
    expect([rig.state, rig.timers]).toEqual(['settled', []]);
  });
});

describe('a name conflict', () => {
  const voting = (): Rig<typeof conflictMachine> => {
    const rig = Rig.instance(conflictMachine);
    expect(rig.send({ type: 'CONFLICT_DETECTED', resolve: true })).toEqual(['queryMembers']);
    expect(rig.state).toBe('voting');
    return rig;
  };
  const count = (voters: number, votes: number, ours: number) =>
    ({ type: 'VOTE_COUNTED', voters, votes, ours }) as const;

  it('is put to a vote only if so configured, and one at a time', () => {
    const rig = Rig.instance(conflictMachine);
    expect(rig.send({ type: 'CONFLICT_DETECTED', resolve: false })).toEqual([]);
    expect(rig.state).toBe('undisputed');
    expect(voting().send({ type: 'CONFLICT_DETECTED', resolve: true })).toEqual([]);
  });

  it.each([
    ['nobody has answered', count(4, 0, 0)],
    ['there is nobody to ask', count(0, 0, 0)],
    ['half of the members have answered, all against us', count(4, 2, 0)],
    ['more have us at our address', count(5, 5, 3)],
  ])('keeps our name when %s', (_name, votes) => {
    const rig = voting();
    expect(rig.send(votes)).toEqual([]);
    expect(rig.state).toBe('undisputed');
    expect(rig.send({ type: 'CONFLICT_DETECTED', resolve: true })).toEqual(['queryMembers']);
  });

  it.each([
    ['most have it elsewhere', count(5, 5, 2)],
    ['it is even', count(4, 4, 2)],
    ['most have answered, all against us', count(4, 3, 0)],
  ])('loses our name when %s', (_name, votes) => {
    const rig = voting();
    expect(rig.send(votes)).toEqual(['shutDown']);
    expect(rig.state).toBe('lost');
  });
});
