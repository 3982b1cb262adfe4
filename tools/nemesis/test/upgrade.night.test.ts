import { it } from 'vitest';
import { expectRollingUpgrade, upgrades } from './rolling-upgrade.ts';

it.for(upgrades.filter(({ isNightly }) => isNightly))(
  'a rolling upgrade from $version under load loses nothing (quorum: $hasQuorum)',
  (upgrade, context) => expectRollingUpgrade(upgrade, context),
);
