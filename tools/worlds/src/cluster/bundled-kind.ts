/** Runs the seeds of a world of whole nodes, and writes the timeline of each that fails. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { seedsWithin, type Violation, writeTrace } from '../run-seeds.ts';
import type { BundledKind } from '../sim-kind.ts';
import { addCounts } from '../world-kind.ts';
import type { Mutant } from './mutants.ts';
import type { ClusterRun } from './run.ts';

/** What the bundle of a world of whole nodes exports. */
export interface WholeNodes<Plan> {
  drawPlan(seed: number): Plan;
  run(seed: number, trace: boolean, plan: Plan): Promise<ClusterRun>;
}

/** @param build bundles the world, with a planted bug or without. */
export const bundledKind = <Plan>(
  { name, mustHappen }: Pick<BundledKind, 'mustHappen' | 'name'>,
  mutants: Readonly<Record<string, Mutant<Plan>>>,
  build: (mutant?: Mutant<Plan>) => Promise<WholeNodes<Plan>>,
): BundledKind => ({
  name,
  mustHappen,
  bugs: Object.keys(mutants),
  runSeeds: async ({ first, last }, { bug, failures, onFailure, onSeed, traces, seconds }) => {
    const mutant = mutants[bug ?? ''];
    const program = await build(mutant);
    const total = last - first + 1;
    const coverage: Record<string, number> = {};
    const violations: Violation[] = [];
    let steps = 0;
    let seeds = 0;
    for (const seed of seedsWithin({ first, last }, seconds)) {
      seeds++;
      const plan = { ...program.drawPlan(seed), ...mutant?.plan };
      const { timeline, world } = await program.run(seed, traces !== undefined, plan);
      const { broke } = world;
      const path = join(failures, `${name}-${seed}.log`);
      steps += world.steps;
      addCounts(coverage, world.counters.snapshot());
      if (traces !== undefined)
        writeTrace(traces, name, seed, world.trace({ note: `${name}, seed ${seed}` }));
      if (broke !== null || traces !== undefined) {
        mkdirSync(failures, { recursive: true });
        writeFileSync(path, `${timeline.join('\n')}\n`);
      }
      if (broke !== null) {
        const { invariant, says, seq: step, t } = broke;
        const message = `Seed ${seed} failed at ${t.toFixed(3)} ms: ${invariant}: ${says}`;
        violations.push({ world: name, seed, invariant, step, message, trace: path });
        onFailure(message);
      }
      onSeed(seeds, total, violations.length);
    }
    const missing = total === 1 ? [] : mustHappen.filter((counter) => (coverage[counter] ??= 0) === 0);
    return { seeds, steps, coverage, missing, violations };
  },
});
