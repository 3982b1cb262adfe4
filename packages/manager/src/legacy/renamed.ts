/** Adapters for the entry points that keep the names of 0.2, where a lease was a `life` and the control store a `coordinator`. */

/** Options with the names of 0.2. */
export type WithOldNames<Options> = {
  readonly [
    Key in keyof Options as Key extends 'lease' ? 'life' : Key extends 'controlStore' ? 'coordinator' : Key
  ]: Options[Key];
};

export function withCurrentNames<Options extends object>(options: Options | WithOldNames<Options>): Options {
  const { life, coordinator } = options as { readonly life?: unknown; readonly coordinator?: unknown };
  return { lease: life, controlStore: coordinator, ...options } as Options;
}

/** Adds a field under its old name. It is not enumerable, so comparisons and copies see only the current name. */
export const withAlias = <Value extends object, Old extends string, Key extends keyof Value>(
  value: Value,
  old: Old,
  current: Key,
): Value & Readonly<Record<Old, Value[Key]>> =>
  Object.defineProperty(value, old, { value: value[current] }) as Value & Record<Old, Value[Key]>;
