import { expect, test } from 'vitest';
import { createMachine } from 'xstate';
import { type Chart, layoutOutline, outlineOf } from '../src/index.ts';

const nested = (inner: object, own: object = {}): object => ({
  initial: 'outer',
  states: {
    outer: { id: 'outer', initial: 'one', states: { one: {}, ...inner }, ...own },
    other: { id: 'other' },
  },
});
const regions = {
  left: { initial: 'a', states: { a: { on: { GO: 'b' } }, b: { id: 'b' } } },
  right: { initial: 'c', states: { c: {}, d: { id: 'd' } } },
};

const shapes: Readonly<Record<string, object>> = {
  'no states': { on: { PING: {} } },
  'several targetless transitions at the root': { initial: 'a', on: { X: {}, Y: {} }, states: { a: {} } },
  'a transition from the root to a child': {
    initial: 'a',
    on: { RESET: '.a' },
    states: { a: { on: { GO: 'b' } }, b: {} },
  },
  'a transition to the root': nested({ two: { on: { RESET: '#shape' } } }),
  'a transition to the parent': nested({ two: { on: { UP: '#outer' } } }),
  "a transition to the parent's sibling": nested({ two: { on: { OUT: '#other' } } }),
  'a history state': {
    ...nested({ last: { type: 'history', history: 'deep' } }),
    on: { BACK: '.outer.last' },
  },
  'eventless and delayed transitions': nested(
    { two: { always: 'one', after: { 5: 'one' } } },
    { on: { IN: '.two' } },
  ),
  'a parallel root': { type: 'parallel', states: regions },
  'a transition into two regions': nested({
    both: { type: 'parallel', states: regions },
    two: { on: { FORK: { target: ['#b', '#d'] } } },
  }),
  'states that are named like parts of the layout': {
    initial: 'root',
    states: { root: { on: { GO: 'e0' } }, e0: {} },
  },
};

/** The arrows that do not end on the border of their target. */
const strayArrows = ({ states, arrows }: Chart): readonly string[] =>
  arrows
    .filter(({ to, points }) => {
      const { x = NaN, y = NaN, width = 0, height = 0 } = states.find(({ path }) => path === to) ?? {};
      const [endX = NaN, endY = NaN] = points.at(-1) ?? [];
      return !(Math.abs(Math.max(x - endX, endX - x - width, y - endY, endY - y - height)) < 1.5);
    })
    .map(({ from, to }) => `${from} -> ${to}`);

test.each(Object.entries(shapes))(
  'a machine with %s is laid out with all its transitions',
  async (_, config) => {
    const machine = createMachine({ id: 'shape', ...config });
    const outline = outlineOf(machine);
    const chart = await layoutOutline('test', machine.id, outline);
    expect(chart.width * chart.height).toBeGreaterThan(0);
    expect(chart.arrows).toHaveLength(outline.arrows.length);
    expect(strayArrows(chart)).toEqual([]);
  },
);
