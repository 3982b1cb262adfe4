/** Planted bugs in the cut, the retention and the resumption. Each patches the sources while they are bundled. */
import type { Patch } from '../cluster/build.ts';
import type { Mutant } from '../cluster/mutants.ts';
import { invariants } from './invariants.ts';
import { type Plan, planOf } from './plan.ts';

export type ArchiveMutant = Mutant<Plan>;

const patch = (file: string, find: Patch['find'], replace: string): Patch[] => [
  { file: `recovery/archive/${file}`, find, replace },
];

export const archiveMutants = {
  cutNotAdvanced: {
    name: 'cut: no shard advances to the prepare of a commit that another one includes',
    patches: patch('cut.ts', /cut\.at = .*/, ''),
    breaks: [invariants.atomic],
    plan: planOf('work'),
  },
  decisionsIgnored: {
    name: 'cut: a transaction that is decided, but has finished in no shard, is aborted',
    patches: patch('cut.ts', 'new Set(decided)', 'new Set<string>()'),
    breaks: [invariants.acknowledgedKept, invariants.atomic],
    plan: planOf('work'),
  },
  oldestBaseDeleted: {
    name: 'retention: it keeps the increments within keepMs, but not their base',
    patches: patch('retention.ts', 'sequenceOf(base ?? id)', 'sequenceOf(id)'),
    breaks: [invariants.retained],
    plan: planOf('work'),
  },
  resumedFromNothing: {
    name: 'resume: a successor ignores the positions of the newest increment',
    patches: patch('upload-session.ts', 'const head = tip &&', 'const head = null &&'),
    breaks: [invariants.noGap],
    plan: planOf('pauseUploader'),
  },
  entriesNotRetained: {
    name: 'resume: compaction drops entries that are not archived',
    patches: patch('node-archive.ts', /retain\(hasRoom.*\)/, 'retain(null)'),
    breaks: [invariants.noGap],
    plan: planOf('pauseUploader'),
  },
} satisfies Record<string, ArchiveMutant>;
