/** The README's guarantees with failing callbacks, long outages and a changing set of peers. */
import { settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import type { HealthReport } from '../src/index.ts';
import { workbench } from './support/bench.ts';

function logged(): { readonly lines: string[]; log(level: string, message: string): void } {
  const lines: string[] = [];
  return { lines, log: (level, message) => void lines.push(`${level} ${message}`) };
}

describe.each<[string, () => never]>([
  [
    'throws',
    () => {
      throw new Error('store is down');
    },
  ],
  ['rejects', () => Promise.reject(new Error('store is down')) as never],
])('a callback that %s', (_name, fails) => {
  it('is logged, and probing continues', async () => {
    const logger = logged();
    const ports = { logger, prober: { probe: fails }, tell: fails, acknowledgedBytes: fails };
    const { monitor, clock, quality } = workbench({}, ports);
    monitor.onEvent(fails);
    for (let i = 0; i < 30; i++) {
      clock.advance(1000);
      await settle();
    }
    expect(quality()).toMatchObject({ state: 'down', probes: 7 });
    expect(monitor.failure).toBeNull();
    for (const callback of ['prober', 'event listener', 'tell callback', 'acknowledgedBytes callback'])
      expect(logger.lines.filter((line) => line === `error ${callback} threw`)).toHaveLength(1);
  });

  it('as sendTrain fails the measurement', async () => {
    const { monitor } = workbench({}, { sendTrain: fails });
    await expect(monitor.measureBandwidth('p')).rejects.toThrow('store is down');
  });

  it('as the logger is ignored', () => {
    const { probe, quality } = workbench({}, { logger: { log: fails } });
    for (let i = 0; i < 3; i++) probe('error');
    expect(quality().state).toBe('down');
  });
});

it.each([
  [3, 8],
  [200, 21],
])(
  'after %i failed probes, a path is degraded with the second success and up with success %i',
  (failed, upAt) => {
    const { probe, quality } = workbench();
    for (let i = 0; i < failed; i++) probe('error');
    const states = Array.from({ length: upAt }, () => (probe(1), quality().state));
    expect(states).toEqual(['down', ...Array<string>(upAt - 2).fill('degraded'), 'up']);
  },
);

it('a peer that is watched again starts as unknown, and a response to an earlier probe does not count', () => {
  const { monitor, clock, probe, quality, sent } = workbench();
  probe(400);
  clock.advance(5000);
  monitor.unwatch('p');
  monitor.watch('p');
  sent.at(-1)?.done({ ok: true, value: 400 });
  expect(quality()).toMatchObject({ state: 'unknown', probes: 0, averageMs: null });
});

it('with 1,024 silent peers each has one probe at a time, and one more peer is refused with a warning', () => {
  const logger = logged();
  const { monitor, clock, sent } = workbench({ jitter: 0.1, retryMs: 1000 }, { logger });
  const accepted = Array.from({ length: 1030 }, (_, i) => monitor.watch(`p${i}`)).filter(Boolean);
  expect([accepted.length, logger.lines]).toEqual([1023, ['warn not watching peer: pathsMax reached']]);
  clock.advance(7000);
  const lastAtMs = new Map<string, number>();
  const overlapping = sent.filter(({ peer, atMs }) => {
    const gapMs = atMs - (lastAtMs.get(peer) ?? -Infinity);
    lastAtMs.set(peer, atMs);
    return gapMs < monitor.config.timeoutMs;
  });
  expect([sent.length, overlapping]).toEqual([3 * 1024, []]);
});

it.each([null, { links: 5, doubted: [] }, { links: [null], doubted: [] }, { links: [] }])(
  'the malformed report %j is refused, and the monitor continues',
  (report) => {
    const { monitor, probe, quality } = workbench();
    expect(() => monitor.receiveReport('p', report as unknown as HealthReport)).toThrow(
      /receiveReport\(report\)/,
    );
    probe(1);
    expect(quality().state).toBe('up');
  },
);
