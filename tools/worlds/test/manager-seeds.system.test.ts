import { describeSeeds } from './seeds.ts';

await describeSeeds('manager', 1, 125, { tags: 'night' });
