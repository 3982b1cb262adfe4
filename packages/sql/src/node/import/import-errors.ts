/** Errors that name a line of a script or CSV file. */
import { ClusterError } from '@cluster/core';

/** What is being read. */
export type InputKind = 'script' | 'CSV file';

/** @param what is wrong, as a sentence. */
export const invalidLine = (kind: InputKind, line: number, what: string, advice: string): ClusterError =>
  new ClusterError({
    code: 'SQL_ARGUMENT_INVALID',
    fault: 'caller',
    message: `Line ${line} of the ${kind}: ${what}`,
    advice,
  });

/** For a valid statement or command that the cluster cannot run. */
export const invalidScript = (line: number, what: string, advice: string): ClusterError =>
  new ClusterError({
    code: 'SQL_NOT_ALLOWED',
    fault: 'caller',
    message: `Line ${line} of the script: ${what}`,
    advice,
  });

export const invalidInput = (message: string, advice: string, cause?: unknown): ClusterError =>
  new ClusterError({ code: 'SQL_ARGUMENT_INVALID', fault: 'caller', message, advice, cause });

/** How to get past an unfinished import that cannot resume. */
export const restartChoices =
  "To load everything, remove what was imported, and pass `--restart` (`unfinished: 'restart'`), which deletes no rows.";

/** The same error with more context. */
export function reworded(
  error: ClusterError,
  changes: Partial<Pick<ClusterError, 'message' | 'advice' | 'stateChanged'>>,
): ClusterError {
  const { code, fault, message, advice, stateChanged, retry, cause = error } = error;
  return new ClusterError({ code, fault, message, advice, stateChanged, retry, cause, ...changes });
}
