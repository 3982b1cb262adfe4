/** Keeps a rename that would break references out of the Raft log: see `blocked-rename.ts`. */
import { errorOf } from '../../errors.ts';
import type { SqlFailure } from '../../results.ts';
import type { Script, Step } from '../../script.ts';
import { parseStatements } from '../../statements.ts';
import type { DryRunCall, DryRunsOptions } from './dry-runs.ts';

const mayRename = (step: Step): boolean =>
  step.kind === 'sql' &&
  parseStatements(step.sql).some(({ verb, sql }) => verb === 'alter' && /\brename\b/i.test(sql));

/** Undefined for a script that renames nothing with foreign keys off. @throws ClusterError `SQL_REJECTED` */
export function admitRenames(
  { foreignKeys, steps }: Script,
  { admission }: DryRunCall,
  read: DryRunsOptions['read'],
): Promise<void> | undefined {
  if (foreignKeys === 'on' || !steps.some(mayRename)) return undefined;
  const check = async (): Promise<void> => {
    await admission?.catchUp?.();
    const failure = await read<SqlFailure | null>((thread, done) =>
      thread.call('blockedRename', [steps], done),
    );
    if (failure !== null) throw errorOf(failure);
  };
  return check();
}
