import { rejection } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { workbench } from './support/bench.ts';

const hourMs = 3_600_000;

describe('a streaming route', () => {
  it('stays in flight for hours while other routes expire, and has the latency of its headers', () => {
    const { balancer, clock, pick } = workbench(['a']);
    const stream = pick('a');
    pick('a');
    clock.advance(40);
    stream.streaming();
    clock.advance(3 * hourMs);
    stream.streaming();
    expect(balancer.endpoints()).toMatchObject([{ inFlight: 1 }]);
    stream.done({ ok: true });
    expect(balancer.endpoints()).toMatchObject([{ inFlight: 0, latencyMs: expect.closeTo(40) as number }]);
  });

  it('does not exempt the next route in its slot from expiry', () => {
    const { balancer, clock, pick } = workbench(['a']);
    const stream = pick('a');
    stream.streaming();
    stream.done();
    const expired = pick('a');
    clock.advance(30_000);
    pick('a');
    expired.streaming();
    clock.advance(30_000);
    expect(balancer.endpoints()).toMatchObject([{ inFlight: 0 }]);
  });

  it('restores its endpoint if it is a probe that lasts, but not if it is cut', () => {
    const { clock, fail, pick, state } = workbench(['a', 'b']);
    fail('a', 5);
    clock.advance(5000);
    const cut = pick('a');
    cut.streaming();
    cut.done({ ok: false });
    expect(state('a')).toBe('ejected');
    clock.advance(10_000);
    pick('a').streaming();
    expect(state('a')).toBe('probing');
    clock.advance(1000);
    expect(state('a')).toBe('healthy');
  });
});

describe('a streaming attempt', () => {
  it('outlasts attemptTimeoutMs', async () => {
    const { balancer, clock } = workbench(['a']);
    const isAborted = await balancer.run(
      ({ signal, streaming }) => {
        streaming();
        clock.advance(2 * hourMs);
        return signal.aborted;
      },
      { attemptTimeoutMs: 1000 },
    );
    expect(isAborted).toBe(false);
  });

  it('is not retried when it is cut, and counts against the endpoint', async () => {
    const { balancer, state } = workbench(['a', 'b'], { strategy: 'round-robin' });
    const cut = new Error('cut');
    const errors: unknown[] = [];
    for (let i = 0; i < 40; i++)
      await balancer
        .run(({ nodeId, streaming }) => {
          streaming();
          if (nodeId === 'a') throw cut;
        })
        .catch((error: unknown) => errors.push(error));
    expect(errors).toEqual(Array.from({ length: 5 }, () => cut));
    expect(state('a')).toBe('ejected');
  });

  it('does not count against the endpoint when the caller disconnects', async () => {
    const { balancer, clock } = workbench(['a']);
    const caller = new AbortController();
    const running = balancer.run(({ streaming }) => new Promise(streaming), { signal: caller.signal });
    clock.advance(hourMs);
    caller.abort();
    expect(await rejection(running)).toMatchObject({ code: 'BALANCER_ABORTED' });
    expect(balancer.endpoints()).toMatchObject([{ inFlight: 0, errorStreak: 0, latencyMs: null }]);
  });
});
