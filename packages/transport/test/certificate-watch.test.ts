import type { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Clock } from '@cluster/core';
import { defaultCertificateWarnMs } from '../src/config.ts';
import { CertificateWatch } from '../src/node/certificate-watch.ts';

it('sets no timer when certificates are replaced after the node has closed', () => {
  const timers = new Set<object>();
  const clock: Clock = {
    nowMs: () => 0,
    setTimer: () => {
      const timer = { cancel: () => void timers.delete(timer) };
      timers.add(timer);
      return timer;
    },
  };
  const watch = new CertificateWatch({ warnMs: 0, clock, wallClock: clock });
  const certificates = { chain: [], authorities: [] };
  watch.watch(certificates);
  expect(timers.size).toBe(1);
  watch.stop();
  watch.watch(certificates);
  expect(timers.size).toBe(0);
});

it('checks again within a second of the expiry, and hourly before and after it', () => {
  const timers: { readonly atMs: number; readonly fire: () => void }[] = [];
  let nowMs = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    setTimer: (delayMs, fire) => {
      timers.push({ atMs: nowMs + delayMs, fire });
      return { cancel: () => undefined };
    },
  };
  const certificate = { validTo: 'Jan  1 01:10:00 1970 GMT' } as X509Certificate;
  new CertificateWatch({ warnMs: 0, clock, wallClock: clock }).watch({
    chain: [certificate],
    authorities: [],
  });
  for (const at of [0, 1]) {
    nowMs = timers[at]?.atMs ?? NaN;
    timers[at]?.fire();
  }
  expect(timers.map(({ atMs }) => atMs / 1000)).toEqual([3600, 4201, 7801]);
});

it.each([
  ['in its last quarter by default', defaultCertificateWarnMs, 45],
  ['from the time that is set', 40 * 60_000, 20],
])('warns of a one-hour certificate %s', (_, warnMs, minute) => {
  let nowMs = 0;
  let next = { atMs: 0, fire: (): void => undefined };
  const clock: Clock = {
    nowMs: () => nowMs,
    setTimer: (delayMs, fire) => {
      next = { atMs: nowMs + delayMs, fire };
      return { cancel: () => undefined };
    },
  };
  const warnings: unknown[] = [];
  const log = (_level: string, message: string): void => void warnings.push([nowMs, message]);
  const certificate = { validFrom: 'Jan  1 00:00:00 1970 GMT', validTo: 'Jan  1 01:00:00 1970 GMT' };
  new CertificateWatch({ warnMs, clock, wallClock: clock, logger: { log } }).watch({
    chain: [certificate as X509Certificate],
    authorities: [],
  });
  nowMs = next.atMs;
  next.fire();
  expect(warnings).toEqual([[60_000 * minute + 1000, 'node certificate expires soon']]);
});
