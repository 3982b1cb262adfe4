/** Bugs that the product has had. Each is planted again by undoing its fix in the bundle. */
import type { Patch } from './build.ts';

export interface ClusterMutant {
  readonly name: string;
  readonly patches: readonly Patch[];
}

export const clusterMutants: Readonly<Record<string, ClusterMutant>> = {};
