/** How a node interprets its paths to peers, and their reports. */
import type { Outcome } from '@cluster/core';
import type { ProbeAnswer } from '@cluster/health';
import { failure, ManualClock, settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { pathProber } from '../../../src/operations/health/paths.ts';
import { Relays } from '../../../src/operations/health/relays.ts';
import { pathMatrix } from '../../../src/operations/health/path-matrix.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import type { MeasuredPath } from '../../../src/base/types.ts';
import { FakeMessenger, member } from '../../fakes.ts';

const path = (peer: string, more: Partial<MeasuredPath> = {}): MeasuredPath => ({
  peer,
  state: 'up',
  averageMs: 1,
  p99Ms: 2,
  packetLoss: null,
  bandwidthMbps: null,
  score: 1,
  work: 'working',
  relay: null,
  relaySavesMs: null,
  heardMsAgo: 1000,
  ...more,
});

describe('a probe', () => {
  const probe = async (
    answered: readonly number[] | null,
    isDirect: boolean,
  ): Promise<Outcome<number | ProbeAnswer>[]> => {
    const messenger = new FakeMessenger();
    messenger.connected.add('n2');
    messenger.pingPlan = async () => 7;
    const ping = async (): Promise<{ sent: number; roundTripsMs: readonly number[] }> => {
      if (answered === null) throw failure('SWIM_MEMBER_UNKNOWN', 'safe');
      return { sent: 6, roundTripsMs: answered };
    };
    const outcomes: Outcome<number | ProbeAnswer>[] = [];
    pathProber({ ping }, messenger, () => isDirect).probe('n2', (outcome) => void outcomes.push(outcome), 6);
    await settle();
    return outcomes;
  };

  it('reports the median round-trip time of its datagrams, and how many were answered', async () => {
    const value = { roundTripMs: 3, datagrams: { sent: 6, answered: 5 } };
    expect(await probe([1, 90, 2, 3, 4], true)).toEqual([{ ok: true, value }]);
  });

  it('dials a disconnected peer, but does not reopen idle connections', async () => {
    const messenger = new FakeMessenger();
    const pinged: string[] = [];
    messenger.connected.add('n2');
    messenger.pingPlan = async (to) => pinged.push(to);
    const ping = async (): Promise<{ sent: number; roundTripsMs: readonly number[] }> => ({
      sent: 1,
      roundTripsMs: [1],
    });
    const prober = pathProber({ ping }, messenger, () => true);
    for (const peer of ['n2', 'n3']) prober.probe(peer, () => undefined);
    await settle();
    expect(pinged).toEqual(['n3']);
  });

  it('uses the connection where datagrams are blocked, unless that needs a relay', async () => {
    expect(await probe([], true)).toEqual([{ ok: true, value: { roundTripMs: 7 } }]);
    expect(await probe([], false)).toMatchObject([{ ok: false, error: { code: 'MANAGER_PEER_LOST' } }]);
    expect(await probe(null, true)).toMatchObject([{ ok: false, error: { code: 'SWIM_MEMBER_UNKNOWN' } }]);
  });
});

describe('the connectivity matrix', () => {
  it('lists unreachable pairs and one-way links', () => {
    const down = { state: 'down', heardMsAgo: 60_000 } as const;
    const matrix = pathMatrix(
      new Map([
        ['c', [path('a', down), path('b', { state: 'down', heardMsAgo: 500 }), path('d')]],
        ['a', [path('b'), path('c', down), path('d', down)]],
        ['b', [path('a'), path('c', { state: 'down', heardMsAgo: null })]],
        ['d', null],
      ]),
    );
    expect(matrix.nodes).toEqual(['a', 'b', 'c', 'd']);
    expect(matrix.paths.map(({ from, peer }) => from + peer)).toEqual([
      'ab',
      'ac',
      'ad',
      'ba',
      'bc',
      'ca',
      'cb',
      'cd',
    ]);
    expect(matrix.missing).toEqual([
      { from: 'a', to: 'c' },
      { from: 'a', to: 'd' },
    ]);
    // `c` hears `b`, which does not hear it.
    expect(matrix.oneWay).toEqual([{ from: 'b', to: 'c' }]);
    expect(matrix.silent).toEqual(['d']);
    expect(
      controlMessages.pathMatrix.response.decode(controlMessages.pathMatrix.response.encode(matrix)),
    ).toEqual(matrix);
  });
});

describe('a path report', () => {
  const report = { paths: [{ ...path('n2'), roundTripMs: 1 }], doubted: ['n3'] };

  it('round-trips, ignoring fields that a later release adds', () => {
    const later = { ...report, more: 1, paths: report.paths.map((one) => ({ ...one, colour: 'red' })) };
    expect(
      controlMessages.pathReport.request.decode(controlMessages.pathReport.request.encode(later)),
    ).toEqual(report);
  });

  it('is rejected if malformed', () => {
    const [one] = report.paths;
    for (const wrong of [
      null,
      { paths: [] },
      { ...report, paths: [{ ...one, packetLoss: 1.5 }] },
      { ...report, paths: [{ ...one, averageMs: -1 }] },
      { ...report, paths: [{ ...one, roundTripMs: 'soon' }] },
      { ...report, doubted: [7] },
    ]) {
      const bytes = new TextEncoder().encode(JSON.stringify(wrong));
      expect(() => controlMessages.pathReport.request.decode(bytes)).toThrow(/invalid path report/);
    }
    expect(() => controlMessages.pathReport.request.decode(Uint8Array.of(255, 0))).toThrow(
      /invalid path report/,
    );
  });
});

describe('the relay to a node', () => {
  const setUp = (quality: { state: 'up' | 'down'; relay: string | null }, best: string | null) => {
    const clock = new ManualClock();
    const relays = new Relays(clock, { quality: () => quality, relayFor: () => best });
    for (const peer of ['n2', 'n3']) relays.peerChanged({ type: 'up', peer });
    relays.memberChanged({ type: 'Joined', member: member('n9') });
    return { clock, relays };
  };

  it('is preferred when it is better, and is otherwise a fallback', () => {
    const relay = { through: 'n3', to: 'n9' };
    expect(setUp({ state: 'up', relay: 'n3' }, 'n2').relays.to('n9')).toEqual({
      ...relay,
      isPreferred: true,
    });
    expect(setUp({ state: 'down', relay: 'n3' }, 'n3').relays.to('n9')).toEqual({
      ...relay,
      isPreferred: false,
    });
    // A node that is not connected cannot be a relay.
    expect(setUp({ state: 'up', relay: 'n7' }, 'n7').relays.to('n9')).toMatchObject({ through: 'n2' });
  });

  it('changes after a failure, and returns to the first when all have failed', async () => {
    const { clock, relays } = setUp({ state: 'down', relay: null }, 'n2');
    const place = { host: '10.0.0.9', port: 1 };
    const relay = relays.to('n9');
    expect(relay?.through).toBe('n2');
    relays.missed('n9', { ...place, relay });
    expect(relays.to('n9')?.through).toBe('n3');
    relays.missed('n9', { ...place, relay: relays.to('n9') });
    expect(relays.to('n9')).toBeUndefined();
    expect(relays.to('n9')?.through).toBe('n2');
    relays.missed('n9', place);
    expect(relays.to('n9')?.through).toBe('n2');
    relays.missed('n9', { ...place, relay });
    await clock.advance(30_001);
    expect(relays.to('n9')?.through).toBe('n2');
  });

  it('is found after events were missed', () => {
    const { relays } = setUp({ state: 'down', relay: null }, 'n2');
    relays.learnAll([member('n8'), member('n9', { state: 'Dead' })]);
    expect([relays.to('n8')?.through, relays.to('n9')]).toEqual(['n2', undefined]);
  });

  it('does not exist for a dead or unknown node', () => {
    const { relays } = setUp({ state: 'down', relay: null }, 'n2');
    relays.memberChanged({ type: 'Dead', member: member('n9', { state: 'Dead' }) });
    expect([relays.to('n9'), relays.to('n8')]).toEqual([undefined, undefined]);
  });
});
