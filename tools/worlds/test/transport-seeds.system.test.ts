import { describeSeeds } from './seeds.ts';

await describeSeeds('transport', 1, 25);
