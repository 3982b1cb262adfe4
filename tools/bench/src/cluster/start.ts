/** The start of all managers at the same time, as after a power cut, and whether they stay ready. */
import { totalOf } from '../process/remotes.ts';
import { plainRow } from '../result.ts';
import { sum } from '../statistics.ts';
import { unready, voterCount } from './fleet.ts';
import type { NodeCounts, NodeView } from './manager-program.ts';
import { none, type Phase } from './phase.ts';

export const start: Phase = async (fleet) => {
  const { size, remotes } = fleet;
  const loadedUs = await totalOf(remotes, 'cpuUs');
  const startedMs = performance.now();
  await fleet.start(fleet.ids);
  let [seenS, readyS, votersS] = [Infinity, Infinity, Infinity];
  let last: readonly NodeView[] = [];
  const isWhole = await fleet.until((views) => {
    const nowS = (performance.now() - startedMs) / 1000;
    last = views;
    if (views.every(({ alive }) => alive === size)) seenS = Math.min(seenS, nowS);
    if (unready(views).length === 0) readyS = Math.min(readyS, nowS);
    if (views.filter(({ isVoter }) => isVoter).length === voterCount) votersS = Math.min(votersS, nowS);
    return fleet.isWhole(views);
  });
  const cpuMs = ((await totalOf(remotes, 'cpuUs')) - loadedUs) / 1000;
  const counts = await fleet.ofEach<NodeCounts>('counts');
  return {
    rows: [
      plainRow('start: until all see all', 's', seenS),
      plainRow('start: until all are ready', 's', readyS),
      plainRow(`start: until there are ${voterCount} voters`, 's', votersS),
      plainRow('start: CPU time per node', 'ms', cpuMs / size),
      plainRow('start: false suspicions per node', 'count', sum(counts.map((one) => one.suspicions)) / size),
    ],
    expectations: [
      { what: `all see all and are ready, with ${voterCount} voters`, held: isWhole },
      none('a node does not become ready', unready(last)),
    ],
  };
};

export const steady: Phase = async (fleet, { seconds }) => {
  const lost = new Map<string, string>();
  await fleet.until((views) => {
    for (const view of views) for (const why of unready([view])) lost.set(view.nodeId, why);
    return false;
  }, seconds * 1000);
  return {
    rows: [plainRow(`nodes that lose readiness in the next ${seconds} s`, 'count', lost.size)],
    expectations: [none('a node loses its readiness', [...lost.values()])],
  };
};
