/** The failover machine selects the reconcilers, and tells the controller which steps to store. */
import { describe, expect, it } from 'vitest';
import { LeaseControllerCore, type LeaseControllerInput } from '../src/controller/lease-controller-core.ts';
import { leaseTimings } from '../src/timings.ts';

function failoverOf(lease: string) {
  const core = new LeaseControllerCore(leaseTimings());
  const timers: string[] = [];
  /** @returns the effects, without those on timers. */
  const send = (input: LeaseControllerInput | { type: 'TIMER'; timer: string }): string[] => {
    const effects: string[] = [];
    core.handle(input, 0, {
      observer: null,
      emit: (effect) => {
        if (effect.type === 'setTimer') timers.push(effect.timer);
        else if (effect.type !== 'cancelTimer') effects.push('step' in effect ? effect.step : effect.type);
      },
    });
    return effects;
  };
  for (const type of ['WANTED', 'CLAIMED'] as const) send({ type });
  send({ type: 'LOADED', leases: [] });
  send({ type: 'FAILOVERS', leases: [lease] });
  return {
    finish: (step: 'sessions' | 'transactions' | 'load') =>
      send({ type: 'SCANNED', step, finished: [lease] }),
    expire: () => send({ type: 'TIMER', timer: timers.at(-1) ?? '' }),
    selected: () => (['sessions', 'transactions', 'load'] as const).filter((step) => core.selects(step)),
  };
}

describe('a failover', () => {
  it('reassigns slots before any other reconciler runs, and stores each step once', () => {
    const { finish, selected } = failoverOf('n1.a');
    expect(selected()).toEqual(['sessions']);
    expect(finish('load')).toEqual([]);
    expect(finish('sessions')).toEqual(['transactions']);
    expect(selected()).toEqual(['sessions', 'transactions', 'load']);
    expect([finish('sessions'), finish('transactions'), finish('load')]).toEqual([[], ['load'], ['done']]);
  });

  it('runs the other reconcilers too when slots stay orphaned', () => {
    const { expire, selected } = failoverOf('n1.a');
    expect(expire()).toEqual(['reconcile']);
    expect(selected()).toEqual(['sessions', 'transactions', 'load']);
  });

  it('continues without participants that stay down', () => {
    const { expire, finish } = failoverOf('n1.a');
    finish('sessions');
    expect(expire().toSorted()).toEqual(['load', 'reconcile']);
  });
});
