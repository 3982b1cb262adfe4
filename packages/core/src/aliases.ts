/**
 * Standard names for released ones. A former name keeps working without a warning, and remains the key in parsed configurations and
 * traces. Our code reads the standard name.
 */
import * as z from 'zod';
import { ClusterError } from './errors.ts';

/** The standard name of a setting, by its former name. */
export const settingAliases = {
  rests: 'quiesce',
  snapshotPieceBytes: 'snapshotChunkBytes',
} as const;

type Aliases = typeof settingAliases;
const aliasOf: Readonly<Record<string, string | undefined>> = settingAliases;

type WithAliases<Shape extends z.ZodRawShape> = Shape & {
  [Former in keyof Shape & keyof Aliases as Aliases[Former]]: z.ZodOptional<
    z.ZodType<z.output<Shape[Former]>, z.input<Shape[Former]>>
  >;
};

/** Adds the standard name of each setting that has one, and moves the description there. The default stays with the former name. */
export function withAliases<Shape extends z.ZodRawShape>(shape: Shape): WithAliases<Shape> {
  const entries = Object.entries(shape).flatMap(([name, schema]) => {
    const alias = aliasOf[name];
    if (alias === undefined) return [[name, schema]];
    const setting = schema as z.ZodDefault<z.ZodType> | z.ZodOptional<z.ZodType>;
    const fallback = setting.def.type === 'default' && { default: setting.def.defaultValue };
    const standard = z.optional(setting.unwrap()).meta({ ...setting.meta(), ...fallback });
    const description = `The former name of \`${alias}\`.`;
    return [
      [alias, standard],
      [name, setting.meta({ description, advice: undefined })],
    ];
  });
  return Object.fromEntries(entries) as WithAliases<Shape>;
}

/**
 * Moves each value from a standard name to the former one, also in the sections of the schema.
 * @returns the same object if it has no standard name.
 * @throws ClusterError with `code` if the two names of a setting have different values.
 */
export function resolveAliases<T>(schema: z.ZodType, settings: T, code: string): T {
  if (typeof settings !== 'object' || settings === null) return settings;
  let resolved = settings as Readonly<Record<string, unknown>>;
  for (const [name, section] of Object.entries(shapeOf(schema))) {
    const value = resolveAliases(section as z.ZodType, resolved[name], code);
    if (!Object.is(value, resolved[name])) resolved = { ...resolved, [name]: value };
    const alias = aliasOf[name];
    if (alias === undefined || resolved[alias] === undefined) continue;
    const { [alias]: given, ...others } = resolved;
    if (value !== undefined && value !== given)
      throw new ClusterError({
        code,
        fault: 'caller',
        message: `The configuration is not valid: ${alias} and its former name ${name} have different values.`,
        advice: `Set only ${alias}.`,
      });
    resolved = { ...others, [name]: given };
  }
  return resolved as T;
}

type StandardNames<Settings> = {
  [Former in keyof Settings & keyof Aliases as Aliases[Former]]: Settings[Former];
};

// Shared by all configurations, because V8 switches objects whose accessors differ to dictionary mode.
const accessors = Object.entries(settingAliases).map(([former, standard]) => ({
  former,
  standard,
  get(this: Record<string, unknown>): unknown {
    return this[former];
  },
  set(this: Record<string, unknown>, value: unknown): void {
    this[former] = value;
  },
}));

/**
 * A copy in which each former name is also accessible by the standard one. That is not enumerable, so a spread drops it: otherwise a
 * released `{ ...parsed, [former]: value }` would contradict itself.
 */
export function withStandardNames<Settings extends object>(
  given: Settings,
): Settings & StandardNames<Settings> {
  const settings = { ...given } as Record<string, unknown>;
  for (const accessor of accessors)
    if (settings[accessor.former] !== undefined && settings[accessor.standard] === undefined)
      Object.defineProperty(settings, accessor.standard, { ...accessor, enumerable: false });
  return settings as Settings & StandardNames<Settings>;
}

/** The members of an object schema, also of an optional one or of one in a union. */
function shapeOf(schema: z.ZodType): z.ZodRawShape {
  const { shape, innerType, options } = schema.def as {
    readonly shape?: z.ZodRawShape;
    readonly innerType?: z.ZodType;
    readonly options?: readonly z.ZodType[];
  };
  const inner = innerType ?? options?.find(({ def }) => def.type === 'object');
  return shape ?? (inner === undefined ? {} : shapeOf(inner));
}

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
