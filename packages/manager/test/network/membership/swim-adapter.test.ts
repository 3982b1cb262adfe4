// The events of a revoked member, for several orders in which the revocation and the events of SWIM arrive.
import { setImmediate } from 'node:timers/promises';
import { MetricsRegistry } from '@cluster/core';
import type { Member, MemberState, Swim } from '@cluster/swim';
import { expect, it } from 'vitest';
import { membershipComponent } from '../../../src/network/membership/swim-adapter.ts';

const member = (name: string, state: MemberState): Member => ({
  name,
  address: { host: '127.0.0.1', port: 1 },
  state,
  incarnation: 1,
  tags: {},
  lastSeenMs: 0,
  stateChangedMs: 0,
});

/** A step is an event of SWIM about the member `x`, its revocation, or the delivery of the queued events. */
async function eventsAfter(steps: string): Promise<string> {
  let x: Member | undefined = member('x', 'Alive');
  const queue = new TransformStream();
  const writer = queue.writable.getWriter();
  const swim = {
    self: member('a', 'Alive'),
    members: () => (x === undefined ? [] : [x]),
    member: () => x,
    events: () => queue.readable,
    metadata: { events: () => new ReadableStream() },
  } as unknown as Swim;
  const seen: string[] = [];
  const membership = membershipComponent(
    swim,
    { nowMs: () => 0 } as never,
    new MetricsRegistry(),
    {},
    (error) => seen.push(String(error)),
  );
  membership.onEvent(({ type }) => seen.push(type));
  for (const step of steps.split(' ')) {
    if (step === 'deliver') await setImmediate();
    else if (step === 'revoke') membership.hide(['x']);
    else {
      if (step !== 'Reaped') x = member('x', step as MemberState);
      void writer.write({ type: step, member: x });
      if (step === 'Reaped') x = undefined;
    }
  }
  await setImmediate();
  return seen.join(' ');
}

it.each([
  ['revoke', 'Left Reaped'],
  ['Dead deliver revoke', 'Dead Left Reaped'],
  ['Dead deliver revoke Left Reaped', 'Dead Left Reaped'],
  ['Dead deliver Left Reaped revoke', 'Dead Left Reaped'],
  ['Dead deliver Left Reaped deliver revoke', 'Dead Left Reaped'],
  ['Left deliver revoke', 'Left Reaped'],
  ['Dead deliver Reaped', 'Dead Reaped'],
])('after "%s", listeners get "%s"', async (steps, expected) => {
  expect(await eventsAfter(steps)).toBe(expected);
});
