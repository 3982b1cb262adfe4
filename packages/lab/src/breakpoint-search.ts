/** Finds out whether any step hits a breakpoint, and otherwise which of its names is misspelled. */
import type { TraceStep } from '@cluster/core';
import { closestName, type StateDefinition } from '@cluster/core/support';
import { type Breakpoint, formatBreakpoint, hitsBreakpoint } from './breakpoint.ts';

type Kind = 'node' | 'machine' | 'state' | 'event' | 'guard';

/** More names are not listed. */
const listedMax = 8;

/** Takes the steps of a run one by one. */
export class BreakpointSearch {
  /** Whether a step so far has hit the breakpoint. */
  isHit = false;
  readonly #breakpoint: Breakpoint;
  readonly #names: Readonly<Record<Kind, Set<string>>> = {
    node: new Set(),
    machine: new Set(),
    state: new Set(['*']),
    event: new Set(),
    guard: new Set(),
  };
  readonly #instances = new Set<string>();
  readonly #stateValues = new Set<string>();

  constructor(breakpoint: Breakpoint) {
    this.#breakpoint = breakpoint;
  }

  /** Takes the next step. @returns whether it hits the breakpoint. */
  add(step: TraceStep): boolean {
    const isHit = hitsBreakpoint(this.#breakpoint, step);
    this.isHit ||= isHit;
    if (!this.isHit) this.#addNames(step);
    return isHit;
  }

  #addNames(step: TraceStep): void {
    if (step.node !== '') this.#names.node.add(step.node);
    this.#addEvent(step.input);
    this.#addEvent((step.input as { readonly message?: unknown }).message);
    for (const { root } of step.definitions ?? []) this.#addDefinition(root, '');
    for (const { machine, instance, from, to, event, taken } of step.machines) {
      this.#names.machine.add(machine);
      const asked = this.#breakpoint.machine;
      if (asked !== undefined) this.#instances.add(asked.includes('/') ? `${machine}/${instance}` : instance);
      this.#addStates(from);
      this.#addStates(to);
      this.#addEvent(event);
      for (const name of taken)
        if (name.endsWith(']')) this.#names.guard.add(name.slice(name.indexOf('[') + 1, -1));
    }
  }

  /** Whether the breakpoint has a name that neither the steps so far nor their machines have. */
  get hasUnknownName(): boolean {
    return this.#unknown().length > 0;
  }

  /** @param verdict what is said of the breakpoint. @returns sentences, with the nearest name for each unknown one. */
  explain(verdict = 'is never hit'): string {
    const hints = this.#unknown().map(([kind, name]) => {
      const known = [...this.#names[kind]].filter((one) => one !== '*').toSorted();
      const nearest = closestName(name, kind === 'machine' ? [...known, ...this.#instances] : known);
      const meant = nearest ?? known.find((one) => one.endsWith(`.${name}`));
      const missing = `The run has no ${kind} "${name}"`;
      if (meant !== undefined) return `${missing}; did you mean "${meant}"?`;
      const isListed = known.length > 0 && known.length <= listedMax;
      return isListed ? `${missing}, only ${known.join(', ')}.` : `${missing}.`;
    });
    return [`The breakpoint "${formatBreakpoint(this.#breakpoint)}" ${verdict}.`, ...hints].join(' ');
  }

  #unknown(): readonly (readonly [Kind, string])[] {
    if (this.isHit) return [];
    const { node, machine, state, transition, event, guard } = this.#breakpoint;
    const asked: readonly (readonly [Kind, string | undefined])[] = [
      ['node', node],
      ['machine', this.#instances.has(machine ?? '') ? undefined : machine],
      ...[...new Set([state, ...(transition?.split('->') ?? [])])].map((name) => ['state', name] as const),
      ['event', event],
      ['guard', guard],
    ];
    return asked.flatMap(([kind, name]) =>
      name === undefined || this.#names[kind].has(name) ? [] : [[kind, name] as const],
    );
  }

  /** Every part of a path names a state: `leader.steady`, `leader` and `steady`. */
  #addStates(value: string): void {
    if (value === '' || this.#stateValues.has(value)) return;
    this.#stateValues.add(value);
    for (const keys of value.split(' | ').map((region) => region.split('.')))
      for (let from = 0; from < keys.length; from++)
        for (let to = from + 1; to <= keys.length; to++)
          this.#names.state.add(keys.slice(from, to).join('.'));
  }

  #addEvent(value: unknown): void {
    const { type } = (value ?? {}) as { readonly type?: unknown };
    if (typeof type === 'string') this.#names.event.add(/^xstate\.after\.([^.]+)/.exec(type)?.[1] ?? type);
  }

  #addDefinition({ transitions, states }: StateDefinition, path: string): void {
    this.#addStates(path);
    for (const { event, guard } of transitions) {
      if (event !== '') this.#names.event.add(event.replace(/^after /, ''));
      if (guard !== undefined) this.#names.guard.add(guard);
    }
    for (const child of states) this.#addDefinition(child, path === '' ? child.key : `${path}.${child.key}`);
  }
}
