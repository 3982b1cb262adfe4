import type { Done } from '@cluster/core';

/** The newest version that all members support. 0 if any member does not respond or returns an error, as older releases do. */
export function commonVersion(
  members: readonly string[],
  versionOf: (node: string, done: Done<number>) => void,
  done: (version: number) => void,
): void {
  let common = Infinity;
  let pending = members.length;
  for (const node of members)
    versionOf(node, (outcome) => {
      common = Math.min(common, outcome.ok ? outcome.value : 0);
      if (--pending === 0) done(common);
    });
}
