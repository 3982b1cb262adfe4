import { setup } from 'xstate';
import { describe, expect, it } from 'vitest';
import * as machines from '../src/machines.ts';

interface StateNode {
  readonly id: string;
  readonly description?: string | undefined;
  readonly states: Readonly<Record<string, StateNode>>;
}

const statesOf = (node: StateNode): StateNode[] =>
  Object.values(node.states).flatMap((state) => [state, ...statesOf(state)]);

/** The states whose description names no section of the thesis. */
const withoutSection = (machine: { readonly root: StateNode }): string[] =>
  statesOf(machine.root)
    .filter(({ description }) => !/\((?:thesis|figure) \d[^)]*\)/.test(description ?? ''))
    .map(({ id }) => id);

describe('the statecharts', () => {
  it('describe every state and cite the thesis for it', () => {
    const all = Object.values(machines);
    expect(all.length).toBe(10);
    expect(all.flatMap(({ root }) => statesOf(root)).length).toBeGreaterThan(25);
    expect(all.flatMap(withoutSection)).toEqual([]);
  });

  it('are checked by a function that names any state without that', () => {
    const machine = setup({}).createMachine({
      id: 'one',
      initial: 'a',
      states: {
        a: { description: 'Waits (thesis 3.3).', initial: 'b', states: { b: { description: 'Waits.' } } },
        c: {},
      },
    });
    expect(withoutSection(machine)).toEqual(['one.a.b', 'one.c']);
  });
});
