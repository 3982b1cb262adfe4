// These seeds reach every coverage goal, which so few others need not. `pnpm night sim` sweeps new ones.
// @module-tag fixed-seeds
import { describeSeeds } from './seeds.ts';

await describeSeeds('manager', 1, 125, { tags: 'night' });
