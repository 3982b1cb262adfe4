import { Driver, MachineCore, silentLogger, type Typed } from '@cluster/core';
import { createRecording } from '@cluster/core/node/support';
import { VirtualClock } from '@cluster/sim';
import { createInspector, type StatelyInspectionEvent } from '@statelyai/inspect';
import { expect, it } from 'vitest';
import { assign, createActor, createMachine } from 'xstate';
import { xstateInspector } from '../src/index.ts';

const door = createMachine({
  id: 'toy.door',
  context: { knocks: 0, colour: 'red' },
  initial: 'shut',
  states: {
    shut: {
      on: { KNOCK: { target: 'open', actions: assign({ knocks: ({ context }) => context.knocks + 1 }) } },
    },
    open: {
      type: 'parallel',
      states: {
        light: { initial: 'off', states: { off: { on: { SWITCH: 'on' } }, on: {} } },
        draught: {},
        bell: { initial: 'on', states: { off: {}, on: {} } },
      },
    },
  },
});
const events = [{ type: 'KNOCK' }, { type: 'SWITCH' }];

/** What `@statelyai/inspect` sends to its user interface, without IDs and times. */
function inspected(
  run: (inspect: ReturnType<typeof createInspector>['inspect']) => void,
): Promise<unknown[]> {
  const sent: StatelyInspectionEvent[] = [];
  run(createInspector({ send: (event) => void sent.push(event) }).inspect);
  const essence = (event: StatelyInspectionEvent): unknown => {
    if (event.type === '@xstate.actor') return event.definition;
    if (event.type === '@xstate.event') return event.event.type;
    const { value, context } = event.snapshot as { value?: unknown; context?: unknown };
    return { value, context };
  };
  return expect
    .poll(() => sent.length)
    .toBe(7)
    .then(() => sent.map(essence));
}

it('@statelyai/inspect sees the steps of a running core as it sees an actor of xstate', async () => {
  const ofActor = await inspected((inspect) => {
    const actor = createActor(door, { inspect }).start();
    for (const event of events) actor.send(event);
  });
  const ofCore = await inspected((inspect) => {
    const onStep = xstateInspector({ door }, inspect);
    const { tracer } = createRecording(
      { trace: { onStep } },
      { nodeId: 'a', code: 'X', logger: silentLogger },
    );
    const core = new MachineCore(door) as never;
    const handlers = {
      execute: () => undefined,
      onBug: (error: unknown) => expect.unreachable(String(error)),
    };
    const driver = new Driver<Typed, Typed>({
      node: 'a',
      name: 'door',
      core,
      clock: new VirtualClock(),
      tracer,
      ...handlers,
    });
    for (const event of events) driver.dispatch(event);
  });
  expect(ofCore).toEqual(ofActor);
  expect(ofCore.at(-1)).toEqual({
    value: { open: { light: 'on', draught: {}, bell: 'on' } },
    context: { knocks: 1, colour: 'red' },
  });
});

it('a state that the machine no longer has is refused', () => {
  const onStep = xstateInspector({ door }, () => undefined);
  const moved = {
    machine: door.id,
    instance: 'door',
    event: {},
    from: '',
    taken: [],
    context: {},
    actions: [],
  };
  const place = { kind: 'step', seq: 1, t: 0, node: 'a', core: 'door', cause: null } as const;
  for (const to of ['ajar', 'open.light.dimmed | draught | bell.on'])
    expect(() =>
      onStep({ ...place, input: { type: 'KNOCK' }, machines: [{ ...moved, to }], effects: [] }),
    ).toThrow(expect.objectContaining({ code: 'TRACE_NOT_REPLAYABLE' }));
});
