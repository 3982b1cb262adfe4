import type { ShardRecoveryPlan } from '../../../src/index.ts';

/** A well-formed plan, for calls that must be refused for another reason. */
export const samplePlan: ShardRecoveryPlan = {
  group: 3,
  generation: 0,
  log: 'lost',
  source: { type: 'survivor', nodeId: 'n1', log: 'lost', lastIndex: 1, lastTerm: 1 },
  survivors: [],
  revokes: [],
  withoutQuorum: [],
  inDoubt: [],
};
