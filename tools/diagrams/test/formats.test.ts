import { type AnyStateMachine, createMachine } from 'xstate';
import { describe, expect, it } from 'vitest';
import { configJsonOf, layoutOutline, mermaidOf, outlineOf, scxmlOf, svgOf } from '../src/index.ts';
import { everything } from './fixture-machines.ts';

/** All that a drawing of the machine says. A guard of several others has a name only in the JSON. */
const words = (machine: AnyStateMachine): unknown => {
  const { root, arrows } = outlineOf(machine);
  return JSON.parse(
    JSON.stringify([root, arrows], (key, value: unknown) => (key === 'name' ? undefined : value)),
  );
};

describe('a machine', () => {
  it('as Mermaid shows states, descriptions, guards, actions, delays, regions and the handlers common to all states', async () => {
    await expect(mermaidOf(everything)).toMatchFileSnapshot('everything.mmd');
  });

  it('as SCXML has states, transitions, conditions, timers and actions', async () => {
    await expect(scxmlOf(everything)).toMatchFileSnapshot('everything.scxml');
  });

  it('as JSON is accepted by createMachine, has the same states and transitions, and lists what is missing', () => {
    const again = createMachine(JSON.parse(configJsonOf(everything)) as object);
    const inNumbers = JSON.stringify(words(everything)).replace('after doorTimeout', 'after 100 ms');
    expect(words(again)).toEqual(JSON.parse(inNumbers));
    expect(again.config.meta).toEqual({
      missing: {
        guards: ['isReady', 'isReady && !isLate', 'isLate'],
        actions: ['openDoor', 'closeDoor'],
        delays: [],
      },
    });
  });

  it('as SVG shows all of its behaviour', async () => {
    const svg = svgOf(await layoutOutline('swim', everything.id, outlineOf(everything)));
    const text = [...svg.matchAll(/<text[^>]*>([^<]*)</g)].map(([, line]) => line).join(' ');
    for (const shown of [
      'after doorTimeout [isReady &amp;&amp; !isLate]',
      'Nobody has been asked yet: 50% of all time (SWIM §4.1); the rest follows.',
      'entry / openDoor, closeDoor',
      'PING / openDoor',
      'any state • STOP / openDoor',
    ])
      expect(text).toContain(shown);
  });
});
