import type { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import {
  groupsWorld,
  managerWorld,
  metadataWorld,
  quorumWorld,
  raftWorld,
  swimWorld,
  transportWorld,
  type WorldKind,
} from '../src/index.ts';

interface Run {
  readonly result: unknown;
  readonly world: World | undefined;
}

function run(kind: WorldKind, seed: number, trace: boolean): Run {
  let world: World | undefined;
  const result = kind.run(seed, { trace, started: (made) => (world = made) });
  return { result: { ...result, digest: world?.digest }, world };
}

/** Cores whose trace does not show what they know at every step. */
function withoutView({ world }: Run): readonly string[] {
  const views = new Map<string, boolean>();
  for (const record of world?.records ?? []) {
    if (record.kind !== 'checkpoint' && record.kind !== 'step') continue;
    const core = record.core.replace(/:.*/, '');
    if (core !== 'world') views.set(core, views.get(core) === true || record.view !== undefined);
  }
  return [...views].flatMap(([core, has]) => (has ? [] : [core]));
}

// Steps that are traced are xstate's own, and those that are not are planned: over whole runs of every machine there must be no difference.
test.each([raftWorld, groupsWorld, swimWorld, metadataWorld, quorumWorld, transportWorld, managerWorld])(
  '$name: tracing does not change the run, and the trace has a view of every core',
  (kind) => {
    const traced = run(kind, 1, true);
    expect(traced.result).toEqual(run(kind, 1, false).result);
    expect(withoutView(traced)).toEqual([]);
  },
  180_000,
);
