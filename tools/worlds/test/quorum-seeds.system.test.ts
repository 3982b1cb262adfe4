import { describeSeeds } from './seeds.ts';

await describeSeeds('quorum', 1, 25);
