// Sticky sessions during and after an outage of the whole pool.
import { describe, expect, it } from 'vitest';
import { type Workbench, workbench } from './support/bench.ts';

const named = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}${i}`);
const sessions = named('s', 100);

interface Traffic {
  readonly attempts?: number;
  readonly everyMs?: number;
  /** The time until an error arrives. */
  readonly errorMs?: number;
  readonly ids?: readonly string[];
}

/** The sessions send requests in turn. `isDown` gets the time since the start of this call. */
function send(
  { balancer, clock }: Workbench,
  forMs: number,
  isDown: (nodeId: string, atMs: number) => boolean,
  { attempts = 3, everyMs = 50, errorMs = 0, ids = sessions }: Traffic = {},
): void {
  let atMs = 0;
  const attempt = (sessionId: string | undefined, exclude?: string[]): void => {
    const route = balancer.pick({ sessionId, exclude });
    if (route === null) return;
    if (!isDown(route.nodeId, atMs)) return route.done({ ok: true });
    const fail = (): void => {
      route.done({ ok: false });
      const tried = [...(exclude ?? []), route.nodeId];
      if (tried.length < attempts) attempt(sessionId, tried);
    };
    if (errorMs === 0) fail();
    else clock.setTimer(errorMs, fail);
  };
  for (let i = 0; atMs < forMs; i++, atMs += everyMs) {
    attempt(ids[i % ids.length]);
    clock.advance(everyMs);
  }
}

function homes({ balancer }: Workbench, ids: readonly string[] = sessions): (string | undefined)[] {
  return ids.map((sessionId) => {
    const route = balancer.pick({ sessionId });
    route?.done({ ok: true });
    return route?.nodeId;
  });
}

const moves = ({ events }: Workbench): number => events.filter(({ type }) => type === 'SessionMoved').length;

/** When the i-th of n endpoints recovers, in steps. */
const orders: Record<string, (i: number, n: number) => number> = {
  together: () => 0,
  ascending: (i) => i,
  descending: (i, n) => n - 1 - i,
  'one long before the rest': (i, n) => (i === n >> 1 ? 0 : 10),
};

describe.each<Traffic>([{ attempts: 3 }, { attempts: 1 }, { errorMs: 1000 }])('with %o', (traffic) => {
  it.each([2, 3, 4, 5, 6, 7, 8, 9, 10])('sessions return to their %i endpoints after an outage', (size) => {
    const nodes = named('n', size);
    for (const outageMs of [400, 2000, 12_000])
      for (const [order, stepOf] of Object.entries(orders)) {
        // If some recover this soon, the others fail alone, and their sessions are meant to move.
        if (outageMs < 2000 && order !== 'together') continue;
        const bench = workbench(nodes);
        const before = homes(bench);
        const upAtMs = (nodeId: string): number => outageMs + 1500 * stepOf(nodes.indexOf(nodeId), size);
        const forMs = Math.max(...nodes.map(upAtMs)) + 10_000;
        send(bench, forMs, (nodeId, atMs) => atMs < upAtMs(nodeId), traffic);
        bench.clock.advance(30_000);
        homes(bench);
        expect(homes(bench), `${outageMs} ms, ${order}`).toEqual(before);
      }
  });
});

describe('after an outage that only b has recovered from', () => {
  function halfRecovered(): Workbench {
    const bench = workbench(['a', 'b']);
    homes(bench);
    for (const nodeId of ['a', 'b']) bench.fail(nodeId, 5);
    bench.succeed('b');
    return bench;
  }
  const isA = (nodeId: string): boolean => nodeId === 'a';
  const usual = (ids: readonly string[]): unknown[] => homes(workbench(['a', 'b']), ids);

  it('new sessions do not pile up on b', () => {
    const bench = halfRecovered();
    const ids = named('new', 40);
    expect(new Set(homes(bench, ids))).toEqual(new Set(['b']));
    bench.clock.advance(5000);
    expect(homes(bench, ids)).toEqual(usual(ids));
  });

  it('the sessions of a move if it stays down', () => {
    const bench = halfRecovered();
    send(bench, 600_000, isA, { everyMs: 1000 });
    expect(moves(bench)).toBe(0);
    bench.clock.advance(30_000);
    send(bench, 10_000, isA);
    expect(moves(bench)).toBe(usual(sessions).filter((home) => home === 'a').length);
  });

  it('the sessions of a move if it recovers and later fails alone', () => {
    const bench = halfRecovered();
    send(bench, 20_000, () => false);
    bench.fail('a', 5);
    homes(bench);
    expect(moves(bench)).toBe(usual(sessions).filter((home) => home === 'a').length);
  });
});

it('sessions return after two of three endpoints have failed', () => {
  const bench = workbench(['a', 'b', 'c']);
  const before = homes(bench);
  send(bench, 30_000, (nodeId, atMs) => atMs < ({ a: 8000, b: 2000 }[nodeId] ?? 0));
  expect(homes(bench)).toEqual(before);
});

it.each([2, 3, 10])('one of %i endpoints that fails alone loses its sessions', (size) => {
  const bench = workbench(named('n', size));
  const before = homes(bench);
  bench.fail('n0', 5);
  const after = homes(bench);
  expect(moves(bench)).toBe(before.filter((home) => home === 'n0').length);
  bench.clock.advance(5000);
  bench.succeed('n0');
  expect(homes(bench)).toEqual(after);
});
