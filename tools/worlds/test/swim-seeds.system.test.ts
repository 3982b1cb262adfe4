// These seeds reach every coverage goal, which so few others need not. `pnpm night sim` sweeps new ones.
// @module-tag fixed-seeds
import { describeSeeds } from './seeds.ts';

await describeSeeds('swim', 1, 50, { tags: 'night' });
