import type { TraceHeader } from '@cluster/core';
import { type TraceBreak, traceFormat, traceVersion } from '@cluster/core/support';

/** What the program that runs a world adds to the header of its trace. */
export interface TraceAbout {
  /** A sentence for the reader. */
  readonly note?: string | undefined;
  /** Plain JSON from which the run can be repeated. */
  readonly run?: TraceHeader['run'] | undefined;
}

/** The first record: how the world was made, and what broke in it. */
export const headerOf = (
  seed: number,
  config: TraceHeader['config'],
  { note, run, broke }: TraceAbout & { readonly broke: TraceBreak | null },
): TraceHeader => ({
  kind: 'header',
  format: traceFormat,
  version: traceVersion,
  versions: {},
  config,
  seed,
  ...(note === undefined ? {} : { note }),
  ...(broke === null ? {} : { broke }),
  ...(run === undefined ? {} : { run }),
});

/** The nodes that a string mentions, in order. */
export function nodesNamed(text: string, nodes: ReadonlySet<string>): readonly string[] {
  // A name may have any other character. These separate names from the text around them.
  const words = text.split(/[\s,;:()[\]{}"'/]+/).map((word) => word.replace(/\.$/, ''));
  return [...new Set(words.filter((word) => nodes.has(word)))];
}
