import { describe, expect, it } from 'vitest';
import { metadataMachine } from '../src/machines.ts';
import { Rig } from './machine-rig.ts';

const [firstMs, periodMs, gossipPeriodMs] = [300, 5000, 200];
const begun = (): Rig<typeof metadataMachine> =>
  Rig.instance(metadataMachine, { firstMs, periodMs, gossipPeriodMs });

describe('anti-entropy', () => {
  it('starts at its own offset, and then compares once per period', () => {
    const rig = begun();
    expect(rig.timers).toEqual([firstMs]);
    expect(rig.elapseAfter(firstMs)).toEqual(['compare']);
    expect(rig.timers).toEqual([periodMs]);
    expect(rig.elapseAfter(periodMs)).toEqual(['compare']);
    expect(rig.timers).toEqual([periodMs]);
  });

  it('introduces itself to the first peer immediately, both before and after its first comparison', () => {
    const rig = begun();
    expect(rig.send({ type: 'PEER_JOINED' })).toEqual(['introduce']);
    expect(rig.timers).toEqual([periodMs]);
    expect(rig.send({ type: 'PEER_JOINED' })).toEqual(['introduce']);
    expect(rig.timers).toEqual([periodMs]);
    expect(rig.elapseAfter(periodMs)).toEqual(['compare']);
  });
});

describe('rumours', () => {
  it('offer an update immediately and in every gossip period, until it has spread', () => {
    const rig = begun();
    expect(rig.send({ type: 'UPDATE_QUEUED' })).toEqual(['gossipUpdates']);
    expect(rig.elapseAfter(gossipPeriodMs)).toEqual(['gossipUpdates']);
    expect(rig.elapseAfter(gossipPeriodMs)).toEqual(['gossipUpdates']);
    expect(rig.send({ type: 'UPDATES_GOSSIPED' })).toEqual([]);
    expect(rig.timers).toEqual([firstMs]);
    expect(rig.send({ type: 'UPDATE_QUEUED' })).toEqual(['gossipUpdates']);
  });

  it('send further updates with the next round, not immediately', () => {
    const rig = begun();
    rig.send({ type: 'UPDATE_QUEUED' });
    expect(rig.send({ type: 'UPDATE_QUEUED' })).toEqual([]);
    expect(rig.timers).toEqual([firstMs, gossipPeriodMs]);
  });

  it('do not delay anti-entropy', () => {
    const rig = begun();
    rig.send({ type: 'UPDATE_QUEUED' });
    expect(rig.elapseAfter(firstMs)).toEqual(['compare']);
    expect(rig.timers).toEqual([gossipPeriodMs, periodMs]);
  });
});
