/** The replica state that is shown at every step of a trace. */
import type { TraceView } from '@cluster/core';
import type { RaftCore } from './core/raft-core.ts';

const entriesShown = 8;

/** @returns a function that gives the view. It recomputes the latest entries only if they may have changed. */
export function raftView(core: RaftCore): () => TraceView {
  let [lastIndex, lastTerm] = [-1, -1];
  let latest: readonly string[] = [];
  return () => {
    const { log, configuration } = core;
    if (log.lastIndex !== lastIndex || log.lastTerm !== lastTerm) {
      ({ lastIndex, lastTerm } = log);
      latest = latestEntries(core);
    }
    return {
      role: core.role,
      term: core.currentTerm,
      vote: core.votedFor,
      leader: core.leaderId,
      commit: core.commitIndex,
      applied: core.appliedIndex,
      durable: core.durableIndex,
      first: log.firstIndex,
      last: lastIndex,
      lastTerm,
      latest,
      voters: configuration.voters,
      learners: configuration.learners,
    };
  };
}

/** The same with the name of the group, if it has one. The name never changes, so only the whole view has it. */
export function namedRaftView(core: RaftCore, group: string | undefined): (changed: unknown) => TraceView {
  const view = raftView(core);
  return (changed) => (changed === null && group !== undefined ? { group, ...view() } : view());
}

/** The last entries of the log, each like `33@6 command`. */
function latestEntries({ log }: RaftCore): readonly string[] {
  const shown: string[] = [];
  for (
    let index = Math.max(log.firstIndex, log.lastIndex - entriesShown + 1);
    index <= log.lastIndex;
    index++
  ) {
    // Only commands are evicted.
    shown.push(`${index}@${log.termAt(index)} ${log.entryAt(index)?.kind ?? 'command'}`);
  }
  return shown;
}
