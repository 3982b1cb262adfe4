import { Stepper } from '@cluster/core';
import { stateName } from '@cluster/core/internal';
import type { AnyStateMachine, EventFromLogic, StateValue } from 'xstate';

/** What one event does in a state, as text: `next state: action, action`. */
export function stepOf<M extends AnyStateMachine>(
  machine: M,
  value: StateValue,
  event: EventFromLogic<M>,
  context: object = {},
): { readonly text: string; readonly context: unknown } {
  const stepper = new Stepper<AnyStateMachine>(machine);
  const { snapshot, actions } = stepper.next(stepper.load({ value, context }), event);
  const names = actions.map((step) =>
    step.kind === 'act' ? (step.action as { type: string }).type : step.kind,
  );
  const next = snapshot as { readonly value: StateValue; readonly context: unknown };
  return { text: `${stateName(next.value)}: ${names.join(', ')}`.trimEnd(), context: next.context };
}
