/**
 * The worlds as Node loads them from one file. Vitest looks up every name that a module imports each time it is used, which is a sixth of
 * the time that many seeds take. Test files that run in one process share the module, and with it the code that V8 has compiled for its
 * loops.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle } from '@cluster/programs';
import type * as everything from './everything.ts';

export type Worlds = typeof everything;

const shared = globalThis as { clusterWorlds?: Promise<Worlds> };

export function bundledWorlds(): Promise<Worlds> {
  shared.clusterWorlds ??= load();
  return shared.clusterWorlds;
}

async function load(): Promise<Worlds> {
  // A mutation run changes modules as vitest loads them.
  if (process.env['CLUSTER_MUTATION'] !== undefined) return import('./everything.ts');
  const outdir = mkdtempSync(join(tmpdir(), 'cluster-worlds-'));
  try {
    const { worlds } = await bundle({
      programs: { worlds: join(import.meta.dirname, 'everything.ts') },
      outdir,
    });
    return (await import(pathToFileURL(worlds).href)) as Worlds;
  } finally {
    rmSync(outdir, { recursive: true });
  }
}
