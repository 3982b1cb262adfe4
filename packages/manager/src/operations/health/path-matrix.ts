/** Builds the matrix of path quality between all pairs of nodes from their own measurements. */
import type { Direction, MeasuredPath, PathMatrix } from '../../base/types.ts';

/** Longer than the time between two pings of members. */
const heardMsMax = 15_000;

export const isUp = (path: Pick<MeasuredPath, 'state'> | undefined): boolean =>
  path?.state === 'up' || path?.state === 'degraded';
export const receives = (path: Pick<MeasuredPath, 'heardMsAgo'> | undefined): boolean =>
  (path?.heardMsAgo ?? Infinity) < heardMsMax;

/** @param rows the measurements of each live node; null if it has sent none. */
export function pathMatrix(rows: ReadonlyMap<string, readonly MeasuredPath[] | null>): PathMatrix {
  const nodes = [...rows.keys()].toSorted();
  const byNode = new Map(
    nodes.map((node) => [node, new Map((rows.get(node) ?? []).map((path) => [path.peer, path]))]),
  );
  const missing: Direction[] = [];
  const oneWay: Direction[] = [];
  nodes.forEach((a, i) => {
    for (const b of nodes.slice(i + 1)) {
      const [there, back] = [byNode.get(a)?.get(b), byNode.get(b)?.get(a)];
      // A probe that is answered has gone both ways.
      if (isUp(there) || isUp(back) || (there?.state !== 'down' && back?.state !== 'down')) continue;
      // If a node receives datagrams, the direction from the other node works.
      const [aReachesB, bReachesA] = [receives(back), receives(there)];
      if (aReachesB === bReachesA) missing.push({ from: a, to: b });
      else oneWay.push(aReachesB ? { from: a, to: b } : { from: b, to: a });
    }
  });
  return {
    nodes,
    paths: nodes.flatMap((from) =>
      [...(byNode.get(from)?.values() ?? [])]
        .toSorted((a, b) => (a.peer < b.peer ? -1 : 1))
        .map((path) => ({ from, ...path })),
    ),
    missing,
    oneWay,
    silent: nodes.filter((node) => rows.get(node) === null),
  };
}
