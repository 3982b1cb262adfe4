import {
  ClusterError,
  Driver,
  ListRecorder,
  MachineCore,
  type ProtocolCore,
  replay,
  Tracer,
} from '@cluster/core';
import { expect, it } from 'vitest';
import { createMachine } from 'xstate';
import { VirtualClock } from './virtual-clock.ts';

/** A core that answers every input with one effect. */
const coreThatEmits = (detail: unknown): ProtocolCore<{ type: 'GO' }, { type: 'fail'; detail: unknown }> => ({
  handle: (_input, _nowMs, out) => out.emit({ type: 'fail', detail }),
  checkpoint: () => new Uint8Array(0),
  restore: () => undefined,
});
const error = (code: string, message: string): ClusterError =>
  new ClusterError({ code, fault: 'peer', message, advice: message });

it.each([
  [{ code: 'A', reason: 'old' }, { code: 'A', reason: 'new' }, false],
  [error('A', 'old'), error('A', 'new'), false],
  [{ code: 'A', reason: 'old' }, { code: 'B', reason: 'old' }, true],
  [error('A', 'old'), error('B', 'old'), true],
  [{ reason: 'old' }, { reason: 'new' }, true],
])('replaying %o as %o diverges: %s', (recorded, replayed, diverges) => {
  const sink = new ListRecorder();
  new Driver({
    node: 'n1',
    name: 'toy',
    core: coreThatEmits(recorded),
    clock: new VirtualClock(),
    tracer: new Tracer({ sink }),
    execute: () => undefined,
    onBug: () => expect.unreachable(),
  }).dispatch({ type: 'GO' });
  const { steps, divergence } = replay(sink.records, 'n1', 'toy', () => coreThatEmits(replayed));
  expect([steps, divergence !== null]).toEqual([1, diverges]);
});

it('refuses a checkpoint with a state that the machine no longer has', () => {
  const coreIn = (state: string) =>
    new MachineCore(createMachine({ id: 'toy', initial: state, states: { [state]: {} } }));
  const older = coreIn('resting');
  older.handle({ type: 'GO' }, 0, { observer: null, emit: () => undefined });
  const checkpoint = {
    kind: 'checkpoint',
    seq: 1,
    t: 0,
    node: 'n1',
    core: 'toy',
    state: older.checkpoint(),
    begins: true,
    timers: [],
  } as const;
  expect(replay([checkpoint], 'n1', 'toy', () => coreIn('resting')).core.state).toBe('resting');
  expect(() => replay([checkpoint], 'n1', 'toy', () => coreIn('quiescent'))).toThrow(
    expect.objectContaining({ code: 'TRACE_NOT_REPLAYABLE' }),
  );
});
