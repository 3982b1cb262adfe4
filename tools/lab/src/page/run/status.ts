/** The status of a node in one word, which decides its colour. */
import type { TraceStep } from '@cluster/core';

export interface Status {
  /** The index of the step with which the status begins. */
  readonly index: number;
  readonly status: string;
}

/** The status of a node after a step. @param last the status until this step. */
export function statusAfter({ core, input, view, machines }: TraceStep, last: string): string {
  // A node of which there is news is not silent any more.
  const before = last.startsWith('silent ') ? last.slice('silent '.length) : last;
  if (core === 'world') {
    if (input.type === 'CRASHED' || input.type === 'STOPPED') return 'down';
    if (input.type === 'STARTED') return 'up';
    if (input.type === 'SILENT') return `silent ${before}`;
    if (input.type === 'PAUSED' || input.type === 'BLOCKED') return `frozen ${before}`;
    if (input.type === 'RESUMED' || input.type === 'UNBLOCKED') return before.replace(/^(frozen )+/, '');
    return before;
  }
  if (typeof view?.['role'] === 'string') return view['role'];
  if (machines.length === 0) return before;
  const election = machines.findLast(({ machine }) => machine === 'office');
  // The steward confirms the lives of the other nodes, and cleans up after them.
  if (election !== undefined) return election.to === 'serving' ? 'steward' : 'up';
  const role = machines.findLast(({ machine }) => machine === 'raft.role');
  return role === undefined ? before : (role.to.split('.')[0] ?? before);
}
