import { linkFigures } from '../link-figures.ts';
import type { PathView } from '../ports.ts';
import type { ClusterInput, HealthCheck } from './check.ts';

export interface PeersInput extends Pick<ClusterInput, 'members'> {
  readonly paths: readonly PathView[];
  /** Why a node is refused for its release; null if it is not. */
  readonly releaseProblemOf: (nodeId: string) => string | null;
}

/** Problems of other nodes, which do not make this node unready. */
export function peerChecks({ members, paths, releaseProblemOf }: PeersInput): HealthCheck[] {
  const absent = members.flatMap(({ id, state }) => {
    if (state === 'Suspect' || state === 'Dead') return `${id} is ${state}`;
    return (state === 'Alive' ? releaseProblemOf(id) : null) ?? [];
  });
  const poor = paths.flatMap((path) => {
    const { peer, state, work } = path;
    if (state === 'down') return [`the link to ${peer} is down`];
    if (state === 'degraded') return [`the link to ${peer} is degraded${linkFigures(path)}`];
    return work === 'failing' ? [`${peer} responds, but its requests fail`] : [];
  });
  const ofMembers = absent.join(', ') || `${members.length} known`;
  const ofPaths = poor.join(', ') || `${paths.length} watched`;
  return [
    { name: 'members', ok: absent.length === 0, detail: ofMembers, isRequired: false },
    { name: 'paths', ok: poor.length === 0, detail: ofPaths, isRequired: false },
  ];
}
