/** Bundles the placement simulation, optionally with a planted bug. */
import { fileURLToPath } from 'node:url';
import { buildOnSimulatedHost, type BuildOptions } from '../cluster/build.ts';
import type * as program from './program.ts';

export type PlacementProgram = typeof program;

export const buildPlacement = (options: BuildOptions = {}): Promise<PlacementProgram> =>
  buildOnSimulatedHost(fileURLToPath(new URL('../../src/placement/program.ts', import.meta.url)), options);
