/** Steps a machine of the user by hand: a button for each of its events, and one that lets time pass. */
import { signal } from '@preact/signals';
import type { HandChoice } from '@cluster/worlds/lab';
import type { JSX } from 'preact';
import type { AnyStateMachine, AnyStateNode } from 'xstate';
import { activePaths } from '../run/why-not.ts';
import { spaced } from '../run/labels.ts';
import { ownRuns } from '../simulator.ts';
import { fork, growth, index, moment, refuse, run, seek } from '../state.ts';

const machineOf = (): AnyStateMachine | null => ownRuns().get(run.value?.spec?.world ?? '')?.machine ?? null;

export const isByHand = (): boolean => machineOf() !== null;

/** The event's payload, as JSON. */
const fields = signal('');

/** Whether one of the active states has a transition for an event. */
const isKnown = ({ root }: AnyStateMachine, active: ReadonlySet<string>, event: string): boolean =>
  [...active].some((path) => {
    let node: AnyStateNode | undefined = root;
    for (const key of path.split('.').filter(Boolean)) node = node?.states[key];
    return node?.ownEvents.includes(event);
  });

function act(choice: HandChoice, title: string): void {
  const { value } = run;
  if (value === null) return;
  if (index.value !== value.log.length - 1) return fork(title, choice);
  value.choose(choice);
  growth.value++;
  seek(Infinity);
}

function send(type: string): void {
  try {
    const more = fields.value.trim() === '' ? {} : (JSON.parse(fields.value) as object);
    act({ type: 'event', event: { ...more, type } }, spaced(type));
  } catch {
    refuse(new Error(`${fields.value} is not a JSON object, e.g. {"guest":"ann"}.`));
  }
}

export function HandEvents(): JSX.Element | null {
  const machine = machineOf();
  if (machine === null) return null;
  const now = moment.value.nodes.get(machine.id)?.machines.values().next().value;
  const active = activePaths(now?.state, run.value?.log.definitionAt(machine.id, machine.id, index.value));
  const events = machine.events.filter((event: string) => !event.startsWith('xstate.'));
  return (
    <div class="acts by-hand">
      {events.map((event: string) => (
        <button
          key={event}
          class={isKnown(machine, active, event) ? 'known' : ''}
          title="Blue events are handled in an active state"
          onClick={() => send(event)}
        >
          {event}
        </button>
      ))}
      <button
        title="Advance the clock to the machine's next timer"
        onClick={() => act({ type: 'wait' }, 'time passes')}
      >
        Next timer
      </button>
      <input
        aria-label="Event payload"
        placeholder='with, e.g. {"guest":"ann"}'
        value={fields.value}
        onInput={(event) => (fields.value = event.currentTarget.value)}
      />
    </div>
  );
}
