/** Where to begin stepping: the step, and the Raft group and machine that an incident is about. */
import type { TraceStep } from '@cluster/core';
import { groupOf, mainGroup } from '../groups.ts';
import { machineKey } from '../moments.ts';
import type { RunLog } from '../run-log.ts';
import { type Incident, isOfShards } from './incident.ts';

export interface Place {
  readonly index: number;
  /** Its Raft core; undefined if any group will do. */
  readonly group: string | undefined;
  /** The key of a machine on the node of the step; null: the one that the step has changed. */
  readonly machine: string | null;
}

const roleIn = (group: string): string => machineKey(group, 'raft.role', 'role');

/**
 * The report of a shard's problem is a step without a machine, and its node may not even host the shard. So this goes to a step of the
 * shard's own cores: the last one before the middle of the incident, when the failure detectors have caught up.
 */
function placeInShard(
  log: RunLog,
  { kind, index, nodes: [host = ''], fromMs, toMs }: Incident,
  group: string,
): Place {
  const middle = log.indexAt((fromMs + toMs) / 2);
  const latest = (matches: (step: TraceStep) => boolean): number =>
    log.steps.findLastIndex((step, at) => at <= middle && groupOf(step.core) === group && matches(step));
  /** The last step of a machine, on one node or any. */
  const stepOf = (id: string, node?: string, instance?: string): Place | undefined => {
    const isIt = (one: TraceStep['machines'][number]): boolean =>
      one.machine === id && one.instance === (instance ?? one.instance);
    const at = latest((step) => step.node === (node ?? step.node) && step.machines.some(isIt));
    const step = log.steps[at];
    const changed = step?.machines.findLast(isIt);
    if (step === undefined || changed === undefined || changed.to === '') return undefined;
    // A machine may have been in its state since before the incident.
    const later = latest((one) => one.node === step.node && one.core === step.core);
    return {
      index: log.timeAt(at) < fromMs ? later : at,
      group,
      machine: machineKey(step.core, id, changed.instance),
    };
  };
  const leader = String(
    log.steps[latest(({ view }) => typeof view?.['leader'] === 'string')]?.view?.['leader'],
  );
  const ofKind: Partial<Record<Incident['kind'], () => Place | undefined>> = {
    cutOff: () => stepOf('raft.role', host),
    missingReplica: () => stepOf('raft.progress', leader, host),
    stuckMove: () => stepOf('manager.move', leader),
    hot: () => stepOf('raft.role', log.steps[index]?.node),
  };
  return ofKind[kind]?.() ?? stepOf('raft.role') ?? { index, group, machine: null };
}

export function placeOf(log: RunLog, incident: Incident): Place {
  const { index, kind, group } = incident;
  const step = log.steps[index];
  if (isOfShards(incident) && group !== undefined) return placeInShard(log, incident, group);
  if (step?.core !== 'world') return { index, group: groupOf(step?.core ?? ''), machine: null };
  // A failure is recorded beside the step whose machine has taken the failure transition.
  const cause = log.steps[log.causeOf(index)];
  const changed = cause?.machines.find(({ from, to }) => from !== to) ?? cause?.machines[0];
  if (kind === 'failure' && cause?.node === step.node && changed !== undefined)
    return {
      index,
      group: groupOf(cause.core),
      machine: machineKey(cause.core, changed.machine, changed.instance),
    };
  return { index, group, machine: group === undefined ? null : roleIn(group) };
}

/** The first election of the main group, or else the first step. A trace without an incident opens there. */
export function firstElectionOf({ groups, steps }: RunLog): number {
  const group = groups.all.includes(mainGroup) ? mainGroup : groups.all[0];
  const isElection = ({ core, effects }: TraceStep): boolean =>
    core === group &&
    effects.some(
      (effect) => effect.type === 'leaderChanged' && 'leaderId' in effect && effect.leaderId !== null,
    );
  return Math.max(0, steps.findIndex(isElection));
}
