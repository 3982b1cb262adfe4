import type { LogComponent } from './ports.ts';

/** Voters and learners of a log, once they are agreed on. Null: this node does not know them. */
export function agreedMembers(log: LogComponent): readonly string[] | null {
  const { voters, learners, membersIndex, commitIndex, standing } = log.status();
  return standing === 'none' || membersIndex > commitIndex ? null : [...voters, ...learners];
}
