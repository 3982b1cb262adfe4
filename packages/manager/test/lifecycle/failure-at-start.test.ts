import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { managerError } from '../../src/errors.ts';
import { Lifecycle } from '../../src/lifecycle/lifecycle.ts';

it('a component that fails while later ones are opening fails the start, and closes them all', async () => {
  const error = managerError('MANAGER_NAME_LOST', 'Another process has this node ID.');
  const calls: string[] = [];
  const lifecycle: Lifecycle = new Lifecycle({
    nodeId: 'a',
    clock: new ManualClock(),
    tracer: undefined,
    onState: () => undefined,
    leaveTimeoutMs: 100,
    stopTimeoutMs: 100,
    work: {
      open: async () => lifecycle.componentFailed(error),
      join: async () => 0,
      leave: async () => undefined,
      close: async () => void calls.push('close'),
    },
  });
  await expect(lifecycle.start()).rejects.toBe(error);
  expect(lifecycle.state).toBe('failed');
  await lifecycle.stop();
  expect(calls).toEqual(['close']);
});
