import { describe, expect, it } from 'vitest';
import { intentMachine } from '../src/machines.ts';
import type { IntentEvent } from '../src/serf/intent.machine.ts';
import { Rig } from './machine-rig.ts';

// The recorded intent has Lamport time 5.
const joins = (lTime: number): IntentEvent => ({ type: 'JOIN_INTENT', lTime, known: 5 });
const leaves = (lTime: number): IntentEvent => ({ type: 'LEAVE_INTENT', lTime, known: 5 });

const inState = (state: 'alive' | 'leaving' | 'failed' | 'left'): Rig<typeof intentMachine> => {
  const rig = Rig.entity(intentMachine);
  if (state === 'leaving') rig.send(leaves(6));
  if (state === 'failed') rig.send({ type: 'FAILED' });
  if (state === 'left') rig.send({ type: 'DEPARTED' });
  expect(rig.state).toBe(state);
  return rig;
};

describe('a member without a leave intent', () => {
  it('is leaving after a leave intent, unless the intent is stale', () => {
    const rig = inState('alive');
    expect(rig.send(leaves(5))).toEqual([]);
    expect(rig.state).toBe('alive');
    expect(rig.send(leaves(6))).toEqual(['acceptIntent']);
    expect(rig.state).toBe('leaving');
  });

  it('stays after a join intent', () => {
    const rig = inState('alive');
    expect(rig.send(joins(5))).toEqual([]);
    expect(rig.send(joins(6))).toEqual(['acceptIntent']);
    expect(rig.state).toBe('alive');
  });
});

describe('a member that is leaving', () => {
  it('has left when it falls silent and membership reports a failure', () => {
    const rig = inState('leaving');
    expect(rig.send({ type: 'FAILED' })).toEqual(['declareLeft']);
    expect(rig.state).toBe('left');
  });

  it('has left when membership reports a leave', () => {
    const rig = inState('leaving');
    expect(rig.send({ type: 'DEPARTED' })).toEqual([]);
    expect(rig.state).toBe('left');
  });

  it('stays after a newer join intent, but not after an older one or a refuted suspicion', () => {
    const rig = inState('leaving');
    expect(rig.send(joins(5))).toEqual([]);
    expect(rig.send({ type: 'ARRIVED' })).toEqual([]);
    expect(rig.state).toBe('leaving');
    expect(rig.send(leaves(7))).toEqual(['acceptIntent']);
    expect(rig.state).toBe('leaving');
    expect(rig.send(joins(6))).toEqual(['acceptIntent']);
    expect(rig.state).toBe('alive');
  });
});

describe('a member that failed', () => {
  it('has left after a late leave intent, from itself or an operator', () => {
    const rig = inState('failed');
    expect(rig.send(leaves(5))).toEqual([]);
    expect(rig.state).toBe('failed');
    expect(rig.send(leaves(6))).toEqual(['acceptIntent', 'declareLeft']);
    expect(rig.state).toBe('left');
  });

  it('is back when membership reports it alive, and has left when membership reports its leave', () => {
    const rig = inState('failed');
    expect(rig.send(joins(6))).toEqual(['acceptIntent']);
    expect(rig.state).toBe('failed');
    expect(rig.send({ type: 'ARRIVED' })).toEqual([]);
    expect(rig.state).toBe('alive');
    const other = inState('failed');
    expect(other.send({ type: 'DEPARTED' })).toEqual([]);
    expect(other.state).toBe('left');
  });
});

describe('a member that left', () => {
  it('is back only when membership reports it alive', () => {
    const rig = inState('left');
    expect(rig.send(leaves(6))).toEqual(['acceptIntent']);
    expect(rig.send(joins(7))).toEqual(['acceptIntent']);
    expect(rig.send({ type: 'FAILED' })).toEqual([]);
    expect(rig.state).toBe('left');
    expect(rig.send({ type: 'ARRIVED' })).toEqual([]);
    expect(rig.state).toBe('alive');
  });
});
