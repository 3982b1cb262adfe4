/** Opens the traces of a command line. A file that cannot be opened does not keep the others from opening. */
import { readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { Inflate } from '../gunzip.ts';
import { isTraceName, noTraceFiles, withoutStatusFiles } from '../trace-files.ts';
import type { traceRefused } from '../trace-reader.ts';

export const nodeInflate: Inflate = (onOutput) => {
  const stream = createGunzip().on('data', onOutput);
  const ended = finished(stream);
  ended.catch(() => undefined);
  return {
    // zlib does not call back for a chunk in which it fails.
    write: (chunk) =>
      new Promise((written, failed) => {
        stream.once('error', failed).write(chunk, (error) => {
          stream.off('error', failed);
          if (error) failed(error);
          else written(undefined);
        });
      }),
    close() {
      stream.end();
      return ended;
    },
  };
};

/**
 * @param paths files, and directories of traces.
 * @returns the traces, and a sentence for each file that was left out.
 * @throws ClusterError of the first file, if none can be opened.
 */
export async function openTraces<T>(
  paths: readonly string[],
  open: (path: string) => Promise<T>,
  refuse: typeof traceRefused,
): Promise<{ readonly traces: readonly T[]; readonly refusals: readonly string[] }> {
  const traces: T[] = [];
  const errors: ClusterError[] = [];
  const seen = new Set<string>();
  const attempt = async (path: string, action: () => Promise<void>): Promise<void> => {
    try {
      await action();
    } catch (error) {
      errors.push(ClusterError.is(error) ? error : refuse(path, describeError(error)));
    }
  };
  for (const given of withoutStatusFiles(paths, (path) => basename(path)))
    await attempt(given, async () => {
      const files = statSync(given).isDirectory() ? tracesIn(given) : [given];
      if (files.length === 0) throw refuse(given, noTraceFiles);
      for (const path of files.filter((one) => !seen.has(resolve(one)))) {
        seen.add(resolve(path));
        await attempt(path, async () => void traces.push(await open(path)));
      }
    });
  if (traces.length === 0 && errors[0] !== undefined) throw errors[0];
  return { traces, refusals: errors.map(({ message }) => message) };
}

const tracesIn = (directory: string): readonly string[] =>
  readdirSync(directory)
    .filter(isTraceName)
    .toSorted()
    .map((name) => join(directory, name));
