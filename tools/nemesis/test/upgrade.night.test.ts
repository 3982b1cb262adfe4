import { it } from 'vitest';
import { expectRollingUpgrade } from './rolling-upgrade.ts';

it(
  'no write fails in a rolling upgrade and downgrade with partition quorum',
  { timeout: 600_000 },
  (context) => expectRollingUpgrade({ hasQuorum: true, downgrades: 3 }, context),
);
