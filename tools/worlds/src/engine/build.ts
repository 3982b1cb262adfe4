/** Bundles the engine simulation, optionally with a planted bug. */
import { fileURLToPath } from 'node:url';
import { buildOnSimulatedHost, type BuildOptions, type Patch } from '../cluster/build.ts';
import type * as program from './program.ts';

export type EngineProgram = typeof program;

/** No real I/O may complete between the events of the simulation. */
export const synchronousFiles: readonly Patch[] = [
  {
    file: 'engine/engine-state-machine.ts',
    find: 'promisify(makeFolder)(path)',
    replace: 'Promise.resolve()',
  },
  {
    file: 'engine/install-marker.ts',
    find: "{ readdir, rm, writeFile } from 'node:fs/promises'",
    replace: "{ readdirSync as readdir, rmSync as rm, writeFileSync as writeFile } from 'node:fs'",
  },
  { file: 'engine/install-marker.ts', find: /await toPromise.*/, replace: '' },
];

export const buildEngine = ({ patches = [] }: BuildOptions = {}): Promise<EngineProgram> =>
  buildOnSimulatedHost(fileURLToPath(new URL('../../src/engine/program.ts', import.meta.url)), {
    patches: [...synchronousFiles, ...patches],
  });
