/** What the commands that read an archive share: their flags, their progress, and the text of a point. */
import { statSync } from 'node:fs';
import type { ArchiveProgress, BackupAtOptions, RestorePoint } from '@cluster/manager/node';
import { type Command, Option } from 'commander';
import type { Context } from './context.ts';
import { line } from './safe-output.ts';
import { withElapsedTime } from './transfer.ts';
import { usageError } from './usage.ts';

/** What {@link withArchiveFlags} adds to a command. */
export interface ArchiveFlags {
  readonly at?: string;
  readonly timeline?: string;
}

export const timelineOption = (): Option =>
  new Option(
    '--timeline <id>',
    'for an archive of several clusters: the one to use, as `backup list` shows it',
  );

export const withArchiveFlags = (command: Command): Command =>
  command
    .option(
      '--at <time>',
      'for an archive: a time with its zone, such as 2027-01-09T14:05:00Z; latest; or the ID of a point',
    )
    .addOption(timelineOption());

export const isDirectory = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

export const isUrl = (source: string): boolean => /^[a-z][a-z\d+.-]+:\/\//i.test(source);

/** There is no default time, because the newest point has the mistake that a restore is meant to undo. */
export function requireTime(isArchive: boolean, { at, timeline }: ArchiveFlags, command: string): void {
  if (at === undefined && (isArchive || timeline !== undefined))
    throw usageError("An archive needs '--at <time>' or '--at latest'", command);
}

/** Runs work that reads an archive, and reports its progress every two seconds. */
export function readingArchive<T>(
  what: string,
  { timeline }: ArchiveFlags,
  err: Context['err'],
  work: (options: BackupAtOptions) => Promise<T>,
): Promise<T> {
  let progress: ArchiveProgress | undefined;
  const describe = (): string =>
    progress === undefined
      ? 'listing'
      : `${what}, ${progress.objects} of ${progress.objectsTotal} objects, ${(progress.bytes / 1e6).toFixed(1)} MB`;
  return withElapsedTime(
    describe,
    err,
    work({
      timeline,
      onProgress: (now) => void (progress = now),
      onWarning: (message) => err(line`Warning: ${message}`),
    }),
  );
}

export const pointText = ({ id, time, timeline, until }: RestorePoint): string =>
  line`Point ${id} of timeline ${timeline}: every write acknowledged before ${time}, and none begun after ${until}`;
