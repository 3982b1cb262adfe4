import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { onAbort, withFirstAbort } from '@cluster/core/support';

const listeners = (signal: AbortSignal): number => getEventListeners(signal, 'abort').length;

describe('waiting for an AbortSignal', () => {
  it('adds one listener for all waiters, and none without waiters', () => {
    const { signal } = new AbortController();
    const stops = Array.from({ length: 100 }, () => onAbort(signal, () => undefined));
    expect(listeners(signal)).toBe(1);
    for (const stop of stops) stop();
    expect(listeners(signal)).toBe(0);
    onAbort(signal, () => undefined);
    expect(listeners(signal)).toBe(1);
  });

  it('calls each remaining waiter once', () => {
    const controller = new AbortController();
    const called: string[] = [];
    onAbort(controller.signal, () => {
      called.push('first');
      stopThird();
    });
    onAbort(controller.signal, () => called.push('second'));
    const stopThird = onAbort(controller.signal, () => called.push('third'));
    onAbort(controller.signal, () => called.push('fourth'))();
    controller.abort();
    controller.abort();
    expect(called).toEqual(['first', 'second']);
    onAbort(controller.signal, () => called.push('late'));
    expect(called).toEqual(['first', 'second', 'late']);
  });

  it('is a no-op without a signal', () => {
    expect(onAbort(undefined, () => expect.unreachable())()).toBeUndefined();
  });
});

describe('the first of several signals', () => {
  it('aborts the work with its reason', async () => {
    const [one, two] = [new AbortController(), new AbortController()];
    const reason = withFirstAbort([one.signal, undefined, two.signal], async (signal) => {
      expect(signal.aborted).toBe(false);
      two.abort('the second');
      one.abort('the first');
      return signal.reason as unknown;
    });
    expect(await reason).toBe('the second');
    expect(await withFirstAbort([one.signal, two.signal], async ({ aborted }) => aborted)).toBe(true);
  });

  it('is the signal itself if there is only one', async () => {
    const { signal } = new AbortController();
    expect(await withFirstAbort([undefined, signal], async (given) => given)).toBe(signal);
  });

  it('leaves no listeners when the work ends, whether it succeeds or fails', async () => {
    const { signal } = new AbortController();
    const both = [signal, new AbortController().signal];
    await withFirstAbort(both, async () => expect(listeners(signal)).toBe(1));
    expect(listeners(signal)).toBe(0);
    const failing = withFirstAbort(both, () => Promise.reject(new Error('no')));
    await expect(failing).rejects.toThrow('no');
    expect(listeners(signal)).toBe(0);
  });
});
