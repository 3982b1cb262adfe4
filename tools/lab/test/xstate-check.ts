/** Checks our machines with xstate's own tools. `xstate.system.test.ts` bundles it once for each version of xstate. */
import { createHash } from 'node:crypto';
import { encodeTrace, type TraceRecord } from '@cluster/core';
import { stateName } from '@cluster/core/internal';
import { xstateInspector } from '@cluster/lab';
import { openRun } from '@cluster/worlds/lab';
import {
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  createActor,
  SimulatedClock,
} from 'xstate';
import { getShortestPaths, toDirectedGraph } from 'xstate/graph';

export interface Report {
  /** Of the simulated runs. */
  readonly digest: string;
  /** The machines whose recorded transitions were repeated. */
  readonly replayed: readonly string[];
  readonly problems: readonly string[];
}

interface Transition {
  readonly from: AnyMachineSnapshot;
  readonly event: AnyEventObject;
  readonly to: string;
}

export function check(machines: readonly AnyStateMachine[]): Report {
  const hash = createHash('sha256');
  const records = ['raft', 'swim', 'transport', 'balancer', 'manager'].flatMap((world) => {
    const run = openRun({ world, seed: 1, faults: true });
    run.advance({ steps: 2500 });
    for (const record of run.records) hash.update(encodeTrace([record]));
    return run.records;
  });
  const transitions = transitionsIn(records, machines);
  const problems = machines.flatMap((machine) => {
    try {
      checkMachine(machine, [...(transitions.get(machine)?.values() ?? [])]);
      return [];
    } catch (error) {
      return [`${machine.id}: ${String(error)}`];
    }
  });
  return { digest: hash.digest('hex'), replayed: [...transitions.keys()].map(({ id }) => id), problems };
}

/** One recorded example of each source, event and target. */
function transitionsIn(
  records: readonly TraceRecord[],
  machines: readonly AnyStateMachine[],
): Map<AnyStateMachine, Map<string, Transition>> {
  const found = new Map<AnyStateMachine, Map<string, Transition>>();
  const latest = new Map<object, AnyMachineSnapshot>();
  const inspect = xstateInspector(machines, (inspected) => {
    if (inspected.type !== '@xstate.snapshot' || inspected.snapshot.status === 'stopped') return;
    const { actorRef, event } = inspected;
    const [from, snapshot] = [latest.get(actorRef), inspected.snapshot as AnyMachineSnapshot];
    latest.set(actorRef, snapshot);
    if (from?.status !== 'active') return;
    const to = stateName(snapshot.value);
    const ofMachine = found.get(from.machine) ?? new Map<string, Transition>();
    found.set(
      from.machine,
      ofMachine.set(`${stateName(from.value)} ${event.type} ${to}`, { from, event, to }),
    );
  });
  for (const record of records) inspect(record);
  return found;
}

function checkMachine(machine: AnyStateMachine, transitions: readonly Transition[]): void {
  if (toDirectedGraph(machine).children.length !== Object.keys(machine.states).length)
    throw new Error('its graph lacks states');
  const run = (options: object, event?: AnyEventObject): AnyMachineSnapshot => {
    const actor = createActor(machine, { ...options, clock: new SimulatedClock() });
    actor.subscribe({ error: () => undefined });
    actor.start();
    if (event !== undefined) actor.send(event);
    const snapshot = actor.getSnapshot() as AnyMachineSnapshot;
    actor.stop();
    if (snapshot.status === 'error') throw snapshot.error;
    return snapshot;
  };
  // Machines with a context factory need the input that their core provides: they start from recorded snapshots.
  if (typeof machine.config.context !== 'function') run({});
  for (const { from, event, to } of transitions) {
    const reached = stateName(run({ snapshot: from }, event).value);
    if (reached !== to)
      throw new Error(`an actor reaches ${reached} on ${event.type}, and the stepper ${to}`);
    const serializeState = ({ value }: AnyMachineSnapshot): string => stateName(value);
    // xstate also computes the initial state, which needs an input: the context includes it.
    const options = {
      fromState: from,
      input: from.context as unknown,
      events: [event],
      serializeState,
      limit: 100,
    };
    const paths = getShortestPaths(machine, options as never);
    if (!paths.some(({ state }) => serializeState(state as AnyMachineSnapshot) === to))
      throw new Error(`no path leads to ${to}`);
  }
}
