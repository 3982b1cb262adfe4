/**
 * Turns recorded steps into xstate inspection events. Our machines run without actors, so each machine instance is represented by a
 * stand-in with the members that inspectors read.
 */
import { ClusterError, type TraceRecord } from '@cluster/core';
import type { MachineStep } from '@cluster/core/support';
import type {
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  InspectionEvent,
  Observer,
  StateValue,
} from 'xstate';

interface StandIn {
  readonly id: string;
  readonly sessionId: string;
  readonly logic: AnyStateMachine;
  snapshot: AnyMachineSnapshot;
  getSnapshot(): AnyMachineSnapshot;
}

/**
 * Creates a function that reports each step as `@xstate.actor`, `@xstate.event` and `@xstate.snapshot` events. Pass it as
 * `trace.onStep`, or call it with the records of a trace. An instance is named `NODE/CORE/MACHINE/INSTANCE`.
 *
 * @param machines e.g. `import * as machines from '@cluster/raft/machines'`. Steps of other machines are skipped.
 * @param inspect what `createActor` takes as its `inspect` option, e.g. `createWebSocketInspector().inspect`.
 */
export function xstateInspector(
  machines: object,
  inspect: Observer<InspectionEvent> | ((event: InspectionEvent) => void),
): (record: TraceRecord) => void {
  const byId = new Map(
    Object.values(machines)
      .filter(isMachine)
      .map((machine) => [machine.id, machine]),
  );
  const actors = new Map<string, StandIn>();
  const emit = (actorRef: StandIn, event: object): void => {
    const whole = { ...event, actorRef, rootId: actorRef.sessionId } as unknown as InspectionEvent;
    if (typeof inspect === 'function') inspect(whole);
    else inspect.next?.(whole);
  };
  const report = (id: string, logic: AnyStateMachine, { event, from, to, context }: MachineStep): void => {
    const known = from === '' ? undefined : actors.get(id);
    // A step records only the context values that it changed.
    const snapshot: AnyMachineSnapshot =
      to === '' && known !== undefined
        ? ({ ...known.snapshot, status: 'stopped' } as AnyMachineSnapshot)
        : logic.resolveState({
            value: stateValue(logic, to),
            context: { ...known?.snapshot.context, ...context },
          });
    const actor: StandIn = known ?? { id, sessionId: id, logic, snapshot, getSnapshot: () => actor.snapshot };
    if (known === undefined) emit(actor, { type: '@xstate.actor' });
    emit(actor, { type: '@xstate.event', sourceRef: undefined, event });
    actor.snapshot = snapshot;
    emit(actor, { type: '@xstate.snapshot', event, snapshot });
    if (to === '') actors.delete(id);
    else actors.set(id, actor);
  };
  return (record) => {
    if (record.kind !== 'step') return;
    for (const step of record.machines) {
      const id = [record.node, record.core, step.machine, step.instance].join('/');
      const logic = byId.get(step.machine);
      if (logic !== undefined && (step.to !== '' || actors.has(id))) report(id, logic, step);
    }
  };
}

const isMachine = (value: unknown): value is AnyStateMachine =>
  typeof value === 'object' && value !== null && 'resolveState' in value;

const unknownState = (machine: string, state: string): ClusterError =>
  new ClusterError({
    code: 'TRACE_NOT_REPLAYABLE',
    fault: 'caller',
    message: `The trace has the state ${state}, which the machine ${machine} does not have.`,
    advice: 'Pass the machines of the release that recorded the trace, or open it with `cluster-lab`.',
  });

/** The inverse of `stateName`, which lists the active states in pre-order. */
function stateValue({ id, root }: AnyStateMachine, name: string): StateValue {
  const keys = name.split(/\.| \| /);
  const parse = (node: AnyStateNode): StateValue => {
    const count =
      node.type === 'parallel' ? Object.keys(node.states).length : node.type === 'compound' ? 1 : 0;
    const value: Record<string, StateValue> = {};
    for (let region = 0; region < count; region++) {
      const key = keys.shift() ?? '';
      const child: AnyStateNode | undefined = node.states[key];
      if (child === undefined) throw unknownState(id, name);
      if (node.type === 'compound' && Object.keys(child.states).length === 0) return key;
      value[key] = parse(child);
    }
    return value;
  };
  return parse(root);
}
