// When a host checks the history of its replica.
import { ManualClock } from '@cluster/sim/testing';
import { expect, it, vi } from 'vitest';
import type { Floor, FloorRequest } from '../../src/network/messaging/lineage-schemas.ts';
import { ReplicaLineage, type RunningReplica } from '../../src/replication/lineage/replica-lineage.ts';

const ownFloor: Floor = { log: 'a', id: 7, term: 1, index: 5 };
const laterFloor: Floor = { log: 'a', id: 8, term: 2, index: 20 };

/** An open replica with one epoch, whose configuration at index 5 is committed. */
function setUp(role: 'leader' | 'follower') {
  const clock = new ManualClock();
  const setTimer = vi.spyOn(clock, 'setTimer');
  const main: { floor: Floor | null } = { floor: null };
  const requests: { readonly request: FloorRequest; readonly end: () => void }[] = [];
  const onChange = vi.fn<() => void>();
  const lineage = new ReplicaLineage({
    nodeId: 'n1',
    group: 3,
    clock,
    tracer: undefined,
    messenger: { isConnected: () => false, request: () => Promise.reject(new Error('not connected')) },
    floor: () => main.floor,
    recordFloor: (request) => new Promise((end) => void requests.push({ request, end })),
    onChange,
    onBug: (error) => {
      throw error;
    },
  });
  const epochs = [{ id: 7, term: 1, index: 1, commitIndex: 0, wallMs: 0 }];
  const log = { onEvent: () => undefined, status: () => ({ role, learners: [], membersIndex: 5 }) };
  lineage.opened({
    log: log as unknown as RunningReplica['log'],
    history: () => ({
      log: 'a',
      term: 1,
      lineage: { epochs, isPruned: false, commitIndex: 9, lastIndex: 9 },
    }),
  });
  const delays = (): number[] => setTimer.mock.calls.map(([delayMs]) => delayMs);
  return { clock, delays, lineage, main, onChange, requests };
}

it('sets no timer for an idle replica, even if the catalogue changes', async () => {
  const { clock, delays, lineage, onChange } = setUp('follower');
  await clock.advance(100);
  lineage.noteCatalogue();
  await clock.advance(60_000);
  expect(delays()).toEqual([100]);
  expect(onChange).not.toHaveBeenCalled();
});

it('is superseded before any check, and is checked with backoff until it closes', async () => {
  const { clock, delays, lineage, main, onChange } = setUp('follower');
  await clock.advance(100);
  main.floor = laterFloor;
  expect(lineage.isSuperseded).toBe(true);
  lineage.noteCatalogue();
  await clock.advance(6300);
  lineage.closed();
  await clock.advance(60_000);
  expect(delays()).toEqual([100, 100, 200, 400, 800, 1600, 3200, 5000]);
  expect(onChange).toHaveBeenCalledTimes(6);
});

it('reports once that a replica is no longer superseded', async () => {
  const { clock, main, onChange } = setUp('follower');
  main.floor = laterFloor;
  await clock.advance(100);
  main.floor = ownFloor;
  await clock.advance(60_000);
  expect(onChange).toHaveBeenCalledTimes(2);
});

it('has one request for a floor in flight, and retries until the main log shows the floor', async () => {
  const { clock, main, requests } = setUp('leader');
  await clock.advance(1000);
  expect(requests.map(({ request }) => request)).toEqual([{ group: 3, floor: ownFloor, previous: null }]);
  requests[0]?.end();
  await clock.advance(5000);
  expect(requests).toHaveLength(2);
  main.floor = ownFloor;
  requests[1]?.end();
  await clock.advance(60_000);
  expect(requests).toHaveLength(2);
});
