/** Says in a few words what a step was. */
import type { TraceStep } from '@cluster/core';
import { printable } from '@cluster/core/support';
import { isSummary, type Missed } from './gaps.ts';
import { brief, grouped, noDataSince, spaced, timeOfDay, timerName } from './labels.ts';
import { messageKindOf } from './message-kind.ts';
import { replicaChangeOf } from './replica-changes.ts';
import { type RunLog, unnamed } from './run-log.ts';
import type { Silence } from './silences.ts';
import { duration } from './times.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The input that caused the step. */
export function titleOf(log: RunLog, index: number): string {
  const step = log.steps[index] as TraceStep;
  const { input } = step;
  if (step.core === 'world') return diversionOf(log, input) ?? happeningOf(input);
  if (isSummary(step)) return 'state after the steps that were not kept';
  const change = replicaChangeOf(step);
  if (change !== undefined) return change;
  const sent = log.messageOf(index);
  if (sent === undefined && input.type === 'TIMER') return timerTitle(step);
  const { from, peer } = input as Fields;
  const sender = sent?.from ?? log.members.of(from);
  const about = sent?.about === unnamed ? undefined : sent?.about;
  // A simulated network also knows what a rejected packet was. A message without a known kind is named after its input.
  const kind = (input.type === 'PACKET' ? about : undefined) ?? messageKindOf(input) ?? about ?? input.type;
  if (sender !== undefined) return `${spaced(kind)} from ${printable(sender)}`;
  if (step.core === 'balancer') return balancerTitle(step) ?? spaced(kind);
  // A bare "n1 failed" would blame the node.
  if (kind === 'FAILED' && step.core === 'rollingRestart') return 'restart step failed';
  const lost = step.core === 'health' ? step.effects.find(({ type }) => type === 'lost') : undefined;
  if (lost !== undefined) return `probe of ${brief(peer)} failed: ${brief((lost as Fields)['cause'])}`;
  return typeof peer === 'string' ? `${spaced(kind)}: ${printable(peer)}` : spaced(kind);
}

function timerTitle({ input, machines, effects }: TraceStep): string {
  const timer = String((input as Fields)['timer']);
  // A plain name may end with the peer that the timer is for: `probe/n2`.
  const name = timer.includes('xstate.after.') ? timerName(timer) : spaced(timer.replaceAll('/', ' '));
  // A follower does not reset this timer at each heartbeat. When it fires, the follower checks how long ago it heard from the leader.
  const isCheck =
    name === 'election timeout' &&
    machines.some(({ machine }) => machine === 'raft.role') &&
    !machines.some(
      ({ machine, from, to }) => machine === 'raft.role' && (from !== to || to !== 'follower'),
    ) &&
    !effects.some(({ type }) => type === 'send');
  if (isCheck) return 'timer: leader contact check';
  return name.endsWith('timeout') ? name : `timer: ${name}`;
}

/** The endpoint that a step of the balancer picked, and why. */
export function pickOf({ core, effects }: TraceStep): { endpoint: string; because: string } | undefined {
  const routed = core === 'balancer' ? effects.find(({ type }) => type === 'routed') : undefined;
  if (routed === undefined) return undefined;
  // Traces of 0.5 and earlier record only the strategy.
  const { nodeId, reason, strategy, because = reason === 'strategy' ? strategy : reason } = routed as Fields;
  return { endpoint: brief(nodeId), because: brief(because, 200) };
}

function balancerTitle(step: TraceStep): string | undefined {
  const pick = pickOf(step);
  if (pick !== undefined) return `pick ${pick.endpoint}: ${pick.because}`;
  if (step.input.type === 'PICK') return 'pick: no endpoint is available';
  if (step.input.type !== 'OUTCOME') return undefined;
  const { ok } = step.input as Fields;
  const closed = step.effects.find(({ type }) => type === 'closed') as Fields | undefined;
  const outcome = ok === null ? 'cancelled' : ok === true ? 'succeeded' : 'failed';
  return `request ${closed === undefined ? '' : `to ${brief(closed['nodeId'])} `}${outcome}`;
}

/** What a person did to a message: `drop append n1 → n2`. */
function diversionOf(log: RunLog, input: TraceStep['input']): string | undefined {
  const { id, do: what } = input as { readonly id?: number; readonly do?: string };
  const sent = input.type === 'FAULT_message' ? log.message(id ?? 0) : undefined;
  return sent && `${what} ${spaced(sent.about)} ${printable(sent.from)} → ${printable(sent.to)}`;
}

const happenings: Readonly<Record<string, string>> = {
  STARTED: 'starts',
  CRASHED: 'crashes',
  STOPPED: 'stops',
  PAUSED: 'freezes',
  RESUMED: 'resumes',
  BLOCKED: 'has its network I/O blocked',
  UNBLOCKED: 'has its network I/O unblocked',
};

/** What a real process records about itself, and what the page has found out about its data. */
function noteOf(input: TraceStep['input']): string | undefined {
  const { ms, level, message, what } = input as Fields;
  switch (input.type) {
    case 'MISSED': {
      const { steps = 0, until } = input as Missed;
      // Without an end: a live node was too busy to send these steps.
      if (until === undefined) return `skips ${brief(steps)} steps`;
      return `${grouped(steps)} steps until ${timeOfDay(until)} were not kept`;
    }
    case 'SILENT': {
      const { since, cores } = input as Partial<Silence>;
      return `${noDataSince(since)} (${brief(cores)})`;
    }
    case 'PAUSED':
      return typeof ms === 'number' ? `stalls for ${duration(ms)}` : undefined;
    case 'RESUMED':
      return typeof ms === 'number' ? `resumes after a stall of ${duration(ms)}` : undefined;
    case 'FAILURE':
      return brief(what);
    case 'SLOW': {
      const { detail, isOver, resource } = input as Fields;
      return isOver === true ? `${spaced(brief(resource))} latency is back to normal` : brief(detail, 200);
    }
    case 'SHARDS': {
      const { problem, shards } = input as Fields;
      return `${spaced(brief(problem))}: ${brief(String(shards), 200)}`;
    }
    case 'LOSSY': {
      const { peer, packetLoss } = input as Fields;
      return `the link to ${brief(peer)} loses ${Math.round(100 * Number(packetLoss))}% of its packets`;
    }
    case 'LOGGED':
      return `logs ${level === 'error' ? 'an error' : 'a warning'}: ${brief(message, 300)}`;
    default:
      return undefined;
  }
}

/** What happened to a node or to the network. */
export function happeningOf(input: TraceStep['input']): string {
  const known = noteOf(input) ?? happenings[input.type];
  if (known !== undefined) return known;
  const { type, ...details } = input as {
    type: string;
    node?: string;
    from?: string;
    to?: string;
    sides?: string[][];
    meanMs?: number;
  };
  const name = spaced(type.replace(/^FAULT_/, ''));
  if (details.meanMs !== undefined) {
    const node = printable(details.node ?? '');
    return details.meanMs === 0 ? `end of the slowdown of ${node}` : `slowdown of ${node}`;
  }
  if (details.sides !== undefined)
    return `${name}: ${details.sides.map((side) => side.map(printable).join(' ')).join(' | ')}`;
  if (details.from !== undefined)
    return `${name} ${printable(details.from)} → ${printable(details.to ?? '')}`;
  return details.node === undefined ? name : `${name} ${printable(details.node)}`;
}
