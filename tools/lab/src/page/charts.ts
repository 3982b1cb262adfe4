/** Finds the statechart of a machine in a run. A machine that the page was not built with is laid out by ELK, in a worker. */
import { type Signal, signal } from '@preact/signals';
import type { MachineDefinition } from '@cluster/core/internal';
import { describeError, plainEqual } from '@cluster/core/support';
import {
  type Chart,
  type Elk,
  elkInWorker,
  layoutWith,
  outlineOfDefinition,
} from '@cluster/diagrams/browser';
import { embeddedCharts } from './embedded.ts';
import type { MachineNow } from './run/moments.ts';
import type { BuiltInChart } from './run/source-names.ts';
import { parsed } from './simulator.ts';

/** A chart, or why there is none (yet). */
export type Charted =
  | { readonly chart: Chart; readonly definition: MachineDefinition; readonly isBuiltIn: boolean }
  | { readonly chart: null; readonly why: string };

const known = new WeakMap<MachineDefinition, Signal<Charted>>();
let elk: Promise<Elk> | null = null;
const builtInCharts = signal<ReadonlyMap<string, BuiltInChart> | null>(null);
void parsed().then(() => (builtInCharts.value = embeddedCharts()));

/**
 * @param recorded the machine's definition in the run. Traces of 0.3 and earlier have none: then the page's own is used, if it still has
 * the machine's state.
 */
export function chartOf(
  { machine, state }: Pick<MachineNow, 'machine' | 'state'>,
  recorded: MachineDefinition | undefined,
): Charted {
  if (builtInCharts.value === null) return { chart: null, why: 'Loading its statechart…' };
  const builtIn = builtInCharts.value.get(machine);
  const hasState = (key: string): boolean =>
    builtIn?.chart.states.some(({ title }) => title === key) === true;
  const definition = recorded ?? (state.split(/\.| \| /).every(hasState) ? builtIn?.definition : undefined);
  if (definition === undefined)
    return {
      chart: null,
      why: 'The trace does not contain its definition. Record it again with this version to get a statechart.',
    };
  let charted = known.get(definition);
  if (charted === undefined) {
    const isBuiltIn = builtIn !== undefined && plainEqual(builtIn.definition, definition);
    charted = signal<Charted>(
      isBuiltIn ? { ...builtIn, isBuiltIn } : { chart: null, why: 'Laying out its statechart…' },
    );
    known.set(definition, charted);
    if (!isBuiltIn) void layOut(definition, charted);
  }
  return charted.value;
}

async function layOut(definition: MachineDefinition, charted: Signal<Charted>): Promise<void> {
  try {
    const chart = await layoutWith(
      await (elk ??= startElk()),
      '',
      definition.id,
      outlineOfDefinition(definition),
    );
    charted.value = { chart, definition, isBuiltIn: false };
  } catch (error) {
    charted.value = { chart: null, why: `Cannot lay out its statechart: ${describeError(error)}` };
  }
}

async function startElk(): Promise<Elk> {
  await parsed();
  const script = new Blob([document.querySelector('#layout')?.textContent ?? ''], {
    type: 'text/javascript',
  });
  return elkInWorker(URL.createObjectURL(script));
}
