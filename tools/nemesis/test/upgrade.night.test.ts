import { it } from 'vitest';
import { expectRollingUpgrade } from './rolling-upgrade.ts';

it('no write fails in a rolling upgrade and downgrade with partition quorum', (context) =>
  expectRollingUpgrade(true, context));
