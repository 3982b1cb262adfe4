/** The features of the manager, lowest first. A feature imports only those before it, so no import points back up. */
const layers: readonly (readonly string[])[] = [
  [
    'base/',
    'generated/',
    'cluster-error.ts',
    'config.ts',
    'context.ts',
    'deadline.ts',
    'defaults.ts',
    'errors.ts',
    'types.ts',
  ],
  ['messaging/'],
  ['arguments.ts', 'sibling-options.ts', 'tracing/'],
  ['membership/'],
  ['replication/'],
  ['leadership/'],
  ['divergence/'],
  ['backup/'],
  ['coordination/'],
  ['shard-recovery/'],
  ['quorum/'],
  ['bootstrap/'],
  ['removals/'],
  ['placement/', 'reconfiguration/', 'voters/'],
  ['changes/'],
  ['queries/'],
  ['transactions/'],
  ['sessions/'],
  ['restart/'],
  ['leave/'],
  ['lifecycle/'],
  ['events/'],
  ['health/'],
  ['client/'],
];

/** The composition root, the facade and the entry points are above all features. @param path relative to `src/`. */
export function managerLayerOf(path: string): number {
  const layer = layers.findIndex((names) => names.some((name) => path.startsWith(name)));
  return layer < 0 ? layers.length : layer;
}
