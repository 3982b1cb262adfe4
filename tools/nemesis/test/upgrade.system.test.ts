import { it } from 'vitest';
import { expectRollingUpgrade } from './rolling-upgrade.ts';

it(
  'no write fails in a rolling upgrade, nor in a downgrade before its last node',
  { timeout: 600_000 },
  (context) => expectRollingUpgrade({ hasQuorum: false, downgrades: 1 }, context),
);
