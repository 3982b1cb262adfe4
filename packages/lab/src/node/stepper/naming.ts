/** The two ways to name the parts of a step: as the trace has recorded them, and by their display names. */
import type { TraceStep } from '@cluster/core';
import { displayNames } from '../../display/display-names.ts';
import { displayStep, displayTimer, displayViewEntry } from '../../display/display-step.ts';
import type { MachineState } from './moment.ts';

export type Naming = 'recorded' | 'displayed';

interface Names {
  readonly step: (step: TraceStep) => TraceStep;
  readonly timer: (core: string, timer: string) => string;
  readonly viewEntry: (core: string, key: string, value: unknown) => readonly [key: string, value: unknown];
  readonly state: (state: MachineState) => MachineState;
}

export const namings: Readonly<Record<Naming, Names>> = {
  recorded: {
    step: (step) => step,
    timer: (_core, timer) => timer,
    viewEntry: (_core, key, value) => [key, value],
    state: (state) => state,
  },
  displayed: {
    step: displayStep,
    timer: displayTimer,
    viewEntry: displayViewEntry,
    state: ({ core, machine, instance, state }) => {
      const names = displayNames(machine, core);
      return {
        core,
        machine: names.shown(machine),
        instance: names.instance(instance),
        state: names.shown(state),
      };
    },
  },
};
