import { describe, expect, it } from 'vitest';
import { queryMachine } from '../src/machines.ts';
import { Rig } from './machine-rig.ts';

const asked = (): Rig<typeof queryMachine> => {
  const rig = Rig.entity(queryMachine);
  expect(rig.state).toBe('new');
  expect(rig.send({ type: 'RESPONSE_RECEIVED', isNew: true })).toEqual([]);
  rig.send({ type: 'SENT', timeoutMs: 700 });
  expect(rig.state).toBe('open');
  return rig;
};

describe('a query', () => {
  it('delivers every response once while it is open', () => {
    const rig = asked();
    expect(rig.send({ type: 'RESPONSE_RECEIVED', isNew: true })).toEqual(['deliverResponse']);
    expect(rig.send({ type: 'RESPONSE_RECEIVED', isNew: false })).toEqual([]);
    expect(rig.state).toBe('open');
  });

  it('closes when it times out', () => {
    const rig = asked();
    expect(rig.timers).toEqual([700]);
    expect(rig.elapse()).toEqual(['finish']);
    expect(rig.state).toBe('closed');
  });

  it('closes when it is cancelled', () => {
    const rig = asked();
    expect(rig.send({ type: 'CANCELLED' })).toEqual(['finish']);
    expect(rig.state).toBe('closed');
    expect(rig.timers).toEqual([]);
  });
});
