import { describeSeeds } from './seeds.ts';

await describeSeeds('metadata', 1, 25);
