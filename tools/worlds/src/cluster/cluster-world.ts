/** `pnpm sim cluster`: whole production nodes with SQL, clients, faults and an operator. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { seedsWithin, type Violation, writeTrace } from '../run-seeds.ts';
import type { BundledKind } from '../sim-kind.ts';
import { addCounts } from '../world-kind.ts';
import { calledMethods } from './api-coverage.ts';
import { workloads } from './mix.ts';
import { clusterMutants } from './mutants.ts';

const name = 'cluster';

const mustHappen = [
  workloads,
  calledMethods,
  ['status', 'add', 'remove', 'restart', 'revoke', 'readmit', 'backup', 'restore', 'recover'].map(
    (command) => `cluster ${command}`,
  ),
  ['replicasRead', 'restoreTwice', 'resetControlStore', 'addShard', 'enableCoordination'],
  ['restartNode', 'restartAll', 'replaceDisk', 'scaleOut', 'scaleIn', 'moveNode', 'rollingRestart'],
  ['nemesis', 'killTolerated', 'breakLink', 'cutOffMinority', 'outage', 'loseDisk', 'loseQuorum'],
  ['fillDisks', 'failDisks', 'corruptLog', 'corruptDatabase', 'backup', 'restore', 'restoreWrongBackup'],
  ['restoreStaging', 'startEmptyCluster', 'wipeQuorum'],
  ['putBackColdCopies', 'bootstrapAgain', 'reuseSessionIds', 'wipeFormerVoter'],
  ['removeRunning', 'removeCrashed', 'removePaused', 'removePartitioned', 'removeRevoked'],
  ['bootRemovedMachine', 'messageAfterRemoval'],
  ['redeploySeed', 'redeployStateless', 'loseUnusedMajority', 'loseUsedMajority'],
].flat();

export const clusterWorld: BundledKind = {
  name,
  mustHappen,
  bugs: Object.keys(clusterMutants),
  runSeeds: async ({ first, last }, { bug, failures, onFailure, onSeed, traces, seconds }) => {
    const { buildCluster } = await import('./build.ts');
    const { runCluster } = await buildCluster(clusterMutants[bug ?? ''] ?? {});
    const total = last - first + 1;
    const coverage: Record<string, number> = {};
    const violations: Violation[] = [];
    let steps = 0;
    let seeds = 0;
    for (const seed of seedsWithin({ first, last }, seconds)) {
      seeds++;
      const { timeline, world } = await runCluster(seed, traces !== undefined);
      const { broke } = world;
      const path = join(failures, `${name}-${seed}.log`);
      steps += world.steps;
      addCounts(coverage, world.counters.snapshot());
      if (traces !== undefined) writeTrace(traces, name, seed, world.trace(`${name}, seed ${seed}`));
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
};
