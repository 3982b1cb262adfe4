/** Protocol versions across a pool: every member must understand the current version of every other (memberlist 5). */
interface Versioned {
  readonly vsn: Uint8Array;
}

/** Error code for a peer that cannot be joined because of its versions. */
export const versionMismatch = 'SWIM_VERSION_MISMATCH';

/** False when a member uses a version that another does not support. Old members without a version are ignored. */
export const versionsAgree = (members: readonly Versioned[]): boolean =>
  // The protocol's bounds come first, the delegate's after them.
  boundsAgree(members, 0) && boundsAgree(members, 3);

/** Runs for every received claim, so it takes one pass and creates no list. */
function boundsAgree(members: readonly Versioned[], at: 0 | 3): boolean {
  let [low, high] = [0, 255];
  let [lowest, highest] = [255, 0];
  for (const { vsn } of members) {
    if (vsn.length !== 6) continue;
    const current = vsn[at + 2] as number;
    low = Math.max(low, vsn[at] as number);
    high = Math.min(high, vsn[at + 1] as number);
    lowest = Math.min(lowest, current);
    highest = Math.max(highest, current);
  }
  return lowest >= low && highest <= high;
}

/** The highest protocol version that a member supports; 1 when it announces none. */
export const protocolMax = ({ vsn }: Versioned): number => vsn[1] ?? 1;
