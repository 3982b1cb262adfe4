import { describeSeeds } from './seeds.ts';

await describeSeeds('swim', 1, 50, { tags: 'night' });
