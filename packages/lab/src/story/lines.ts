/** One sentence for a step. */
import type { TraceStep } from '@cluster/core';
import type { MachineStep } from '@cluster/core/support';

/** A step of a story. */
export interface StoryLine {
  readonly seq: number;
  readonly text: string;
}

/** What the trace says about a subject. */
export interface Findings {
  /** In any order; undefined for a step that was looked for and did not happen. */
  readonly deciding: readonly (StoryLine | undefined)[];
  readonly related: readonly number[];
  /** Which inputs are from or about the subject; absent if inputs do not name it. */
  readonly concerns?: Concern;
}

/** An input is sent by the subject, is received by it, or only names it. */
export type Relation = 'from' | 'to' | 'about';

/** How the input of a step concerns a subject; null if it does not. @param sender the node that sent the input, if another did. */
export type Concern = (step: TraceStep, sender: string | undefined) => Relation | null;

export type Fields = Readonly<Record<string, unknown>>;

/** The kind of a step's input, e.g. `voteRequest`. */
export function kindOf({ input }: Pick<TraceStep, 'input'>): string {
  const { event, message, messages, rejected, timer } = input as Fields;
  if (input.type === 'TIMER')
    return `timer ${/xstate\.after\.([^.]+)/.exec(String(timer))?.[1] ?? String(timer)}`;
  if (Array.isArray(rejected) && rejected.length > 0)
    return `a packet with a rejected message (${rejected.join(', ')})`;
  const types = [event, message, messages]
    .flat()
    .map((one) => {
      const { type, pre } = (one ?? {}) as Fields;
      return pre === true && typeof type === 'string' ? type.replace(/^vote/, 'preVote') : type;
    })
    .filter((type) => typeof type === 'string');
  return [...new Set(types)].join(', ') || input.type;
}

/** The input of a step, e.g. `voteRequest from n2`. */
export function triggerOf(step: TraceStep): string {
  const { from } = step.input as Fields;
  return `${kindOf(step)}${typeof from === 'string' ? ` from ${from}` : ''}`;
}

/** Describes a step in one sentence. @param machine the machine step to describe. Default: the first that changes state. */
export function stepLine(
  step: TraceStep,
  machine: MachineStep | undefined = step.machines.find(({ from, to }) => from !== to && from !== ''),
): StoryLine {
  const { seq, node } = step;
  if (machine === undefined)
    return { seq, text: `${node} handles ${triggerOf(step)}, and no machine changes state.` };
  const { from, to, instance } = machine;
  const name = machine.machine.split('.').at(-1) ?? '';
  const what = instance === name || instance === machine.machine ? name : `${name} ${instance}`;
  const { type } = (machine.event ?? {}) as Fields;
  const isOwnEvent = typeof type === 'string' && !type.startsWith('xstate.') && type !== kindOf(step);
  const trigger = isOwnEvent ? `${type} (${triggerOf(step)})` : triggerOf(step);
  const change =
    from === ''
      ? `creates ${what} as ${to}`
      : to === ''
        ? `removes ${what}`
        : `moves ${what} from ${from} to ${to}`;
  const [guard = ''] = / \[.+\]$/.exec(machine.taken[0] ?? '') ?? [];
  return { seq, text: `${node} ${from === to ? `keeps ${what} ${to}` : change} on ${trigger}${guard}.` };
}
