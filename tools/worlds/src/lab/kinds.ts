/** The worlds that a person can watch. */
import { liveScenario } from '../live/live-world.ts';
import { managerWorldWith } from '../manager/manager-world.ts';
import { leases } from '../manager/leases-part.ts';
import { claims } from '../manager/claims-part.ts';
import { restarts } from '../manager/restarts-part.ts';
import { sessions } from '../manager/sessions-part.ts';
import { transactions } from '../manager/transactions-part.ts';
import { plantedBugs } from '../planted-bugs.ts';
import type { WorldKind } from '../world-kind.ts';
import { worldKinds } from '../world-kinds.ts';
import { ownRuns } from './own.ts';
import { type LabSpec, specInvalid } from './spec.ts';

/** The subjects of the manager as separate worlds, because all together would be too much to watch. */
const subjects = { transactions, sessions, restarts, leases: claims };

const kinds: Readonly<Record<string, WorldKind>> = Object.fromEntries([
  ...worldKinds.map((kind) => [kind.name, kind] as const),
  ...Object.entries(subjects).map(
    ([name, part]) => [name, managerWorldWith({ name, parts: [leases, part] })] as const,
  ),
]);

/** Worlds that can run without faults of their own, and without an end. */
export const watchedWorlds: readonly string[] = [
  'raft',
  'swim',
  'transport',
  'manager',
  'bootstrap',
  'autopilot',
  'write-queue',
  'balancer',
  ...Object.keys(subjects),
];

/** Names of the planted bugs by world. */
export const mutants: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries(plantedBugs).map(([world, bugs]) => [world, Object.keys(bugs)] as const),
);

/** Whether the world of a run is one of ours, or among the files that the user has given. */
export const hasWorld = ({ world, file }: LabSpec): boolean =>
  ownRuns.has(world) || (file === undefined && (world === 'live' || Object.hasOwn(kinds, world)));

/** @throws ClusterError `LAB_SPEC_INVALID` */
export function labKind({
  world,
  mutant,
  from,
  faults = false,
}: LabSpec): Required<Pick<WorldKind, 'begin'>> {
  if (world === 'live' && from !== undefined)
    return { begin: (seed, options) => liveScenario(from, seed, options) };
  const kind = Object.hasOwn(kinds, world) ? kinds[world] : undefined;
  if (kind === undefined)
    throw specInvalid(`there is no world ${world}; there are ${Object.keys(kinds).join(', ')}`);
  if (faults === false && !watchedWorlds.includes(world))
    throw specInvalid(`the world ${world} has no run without faults; there are ${watchedWorlds.join(', ')}`);
  const bugs = Object.hasOwn(plantedBugs, world) ? plantedBugs[world] : undefined;
  const planted = mutant === undefined ? kind : bugs?.[mutant];
  if (planted?.begin === undefined)
    throw specInvalid(
      `${world} has no bug ${mutant ?? ''}; it has ${Object.keys(bugs ?? {}).join(', ') || 'none'}`,
    );
  return { begin: planted.begin };
}
