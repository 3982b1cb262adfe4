/** Chooses the traces among the files that a user has passed or dropped, such as all that `cluster trace` has written. */

const statusFiles = new Set(['status.json', 'status.txt']);

/** Whether a file in a directory is opened with that directory. */
export const isTraceName = (name: string): boolean => /\.cltrace(\.gz)?$/.test(name);

/** Why a directory cannot be opened. */
export const noTraceFiles = 'the directory contains no .cltrace or .cltrace.gz file';

/**
 * Leaves out what `cluster trace` writes beside the current traces: the status, and the directory of older traces. Passed without
 * the status, that directory is opened.
 */
export function withoutStatusFiles<T>(files: readonly T[], nameOf: (file: T) => string): readonly T[] {
  if (!files.some((file) => statusFiles.has(nameOf(file)))) return files;
  const others = files.filter((file) => !statusFiles.has(nameOf(file)) && nameOf(file) !== 'older');
  return others.length === 0 ? files : others;
}
