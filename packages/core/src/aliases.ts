/**
 * The `snapshots` of a state machine, under that name or the former one. A released state machine may have an unrelated member `snapshots`,
 * so `images` takes precedence, and `snapshots` counts only if it has one of the port's methods.
 */
export function snapshotsOf<Port extends object>(stateMachine: {
  readonly images?: Port | undefined;
  readonly snapshots?: Port | undefined;
}): Port | undefined {
  const { images } = stateMachine;
  if (images !== undefined) return images;
  const { snapshots } = stateMachine;
  const { take, install } = (snapshots ?? {}) as { readonly take?: unknown; readonly install?: unknown };
  return typeof take === 'function' || typeof install === 'function' ? snapshots : undefined;
}

/** Goes with its last caller. */
export const withStandardNames = (settings: Readonly<Record<string, unknown>>): { quiesce?: unknown } => settings;
