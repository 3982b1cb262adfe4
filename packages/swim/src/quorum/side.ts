/**
 * Finds the members on our side of a partition: a set in which every member reaches every other.
 *
 * A member that only some of the others reach would count on both sides of a partition. Such indirectly connected members are excluded
 * first: the one with the most broken links, and among equals the youngest on the roster. Deviation: Akka's resolver excludes both ends of
 * every broken link.
 */
export interface Links {
  readonly self: string;
  readonly members: readonly string[];
  readonly reaches: (name: string) => boolean;
  /** The members that this one reports as reachable; undefined when that is not known. */
  readonly reachOf: (name: string) => ReadonlySet<string> | undefined;
}

export interface Side {
  readonly members: ReadonlySet<string>;
  /** Whether this node itself is indirectly connected, and has to stand down. */
  readonly isExpendable: boolean;
}

export function sideOf({ self, members, reaches, reachOf }: Links): Side {
  const near = members.filter((name) => name === self || reaches(name));
  const rows = new Map(near.map((name) => [name, name === self ? new Set(near) : reachOf(name)]));
  const seen = new Set(near);
  for (const row of rows.values()) for (const name of row ?? []) if (members.includes(name)) seen.add(name);
  const isBroken = (a: string, b: string): boolean =>
    rows.get(a)?.has(b) === false || rows.get(b)?.has(a) === false;
  for (;;) {
    let worst = '';
    let most = 0;
    for (const name of members) {
      if (!seen.has(name)) continue;
      let broken = 0;
      for (const other of seen) if (other !== name && isBroken(name, other)) broken++;
      if (broken > 0 && broken >= most) [worst, most] = [name, broken];
    }
    if (most === 0) break;
    seen.delete(worst);
  }
  const isExpendable = members.includes(self) && !seen.has(self);
  // A side without this node would not be ours. Then the members that this node reaches are the best description of its side.
  return { members: isExpendable ? new Set(near) : seen, isExpendable };
}
