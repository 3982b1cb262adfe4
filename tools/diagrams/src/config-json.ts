/**
 * A machine as JSON that xstate's `createMachine` takes. JSON has no functions: guards and actions are there by name,
 * `meta.missing` lists them, and `machine.provide()` gives them their code again. What is computed, such as parameters, is
 * left out.
 */
import { actionNames, guardName } from '@cluster/core/support';
import type { AnyStateMachine } from 'xstate';

/** Keys whose value may be computed from the context or the event. */
const computed = new Set(['params', 'context', 'input', 'output', 'meta']);

type Config = Readonly<Record<string, unknown>>;

export function configJsonOf(machine: AnyStateMachine): string {
  const missing = { guards: new Set<string>(), actions: new Set<string>(), delays: new Set<string>() };
  const delays = machine.implementations.delays as Config;

  /**
   * xstate treats an unknown delay as zero, so a machine with a cycle of delays would never settle. A computed delay therefore
   * becomes an event: the code that runs the machine sends `after electionTimeout`.
   */
  const withoutComputedDelays = ({ after, ...state }: Config): Config => {
    const known: Record<string, unknown> = {};
    const events: Record<string, unknown> = {};
    for (const [delay, transitions] of Object.entries(after as Config)) {
      const ms = Number.isNaN(Number(delay)) ? delays[delay] : Number(delay);
      if (typeof ms === 'number') known[ms] = transitions;
      else {
        missing.delays.add(delay);
        events[`after ${delay}`] = transitions;
      }
    }
    return { ...state, after: known, on: { ...(state['on'] as Config | undefined), ...events } };
  };

  const withoutFunctions = (key: string, value: unknown): unknown => {
    if (key === 'guard') return noted(missing.guards, guardName(value));
    if (typeof value === 'function') return computed.has(key) ? undefined : actionNames([value])[0];
    const isWaiting = typeof value === 'object' && value !== null && 'after' in value && !computed.has(key);
    return isWaiting ? withoutComputedDelays(value) : value;
  };
  const config = JSON.parse(JSON.stringify(machine.config, withoutFunctions)) as Config;
  for (const name of Object.keys(machine.implementations.actions)) missing.actions.add(name);
  const lists = Object.entries(missing).map(([kind, names]) => [kind, [...names]] as const);
  const meta = { ...(config['meta'] as Config | undefined), missing: Object.fromEntries(lists) };
  return `${JSON.stringify({ ...config, meta }, null, 2)}\n`;
}

function noted(names: Set<string>, name: string): string {
  names.add(name);
  return name;
}
