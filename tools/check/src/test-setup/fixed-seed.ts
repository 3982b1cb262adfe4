/** Property tests get the same inputs in every run, so that a result does not depend on luck. `pnpm night` draws new ones. */
import { configureGlobal } from 'fast-check';
import { randomSeedsVariable } from '../counts.ts';

if (process.env[randomSeedsVariable] === undefined) configureGlobal({ seed: 1 });
