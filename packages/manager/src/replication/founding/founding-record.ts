/** The foundings in the main log. They are annotations of that log, so no state machine or log feed sees them. */

/** How a Raft group beside the main group came to exist. */
export type Founding =
  /** These nodes are to bootstrap the group. None: it is a restored placed shard, whose log ID is not known yet. */
  | {
      readonly generation: number;
      readonly founders: readonly string[];
      readonly log: null;
      /** Of a restored shard: the log ID must start with the same eight digits. */
      readonly origin?: string;
    }
  /** The group has elected its first leader, and has this log ID. From now on no node bootstraps this generation. */
  | { readonly generation: number; readonly log: string };

/** By Raft group. */
export type Foundings = ReadonlyMap<number, Founding>;

/** `group/<ID>` is the generation. `group/<ID>/log` is the log ID, and `group/<ID>/founder/<node>` names a founder. */
export function encodeFoundings(foundings: Foundings): ReadonlyMap<string, number> {
  const annotations = new Map<string, number>();
  for (const [group, founding] of foundings) {
    annotations.set(`group/${group}`, founding.generation);
    if (founding.log !== null) annotations.set(`group/${group}/log`, Number.parseInt(founding.log, 16));
    else for (const founder of founding.founders) annotations.set(`group/${group}/founder/${founder}`, 0);
    if (founding.log === null && founding.origin !== undefined)
      annotations.set(`group/${group}/origin`, Number.parseInt(founding.origin, 16));
  }
  return annotations;
}

/** Replaces the foundings, and keeps all other annotations. */
export const withFoundings = (
  annotations: ReadonlyMap<string, number> | undefined,
  foundings: Foundings,
): ReadonlyMap<string, number> =>
  new Map([
    ...encodeFoundings(foundings),
    ...[...(annotations ?? [])].filter(([name]) => !name.startsWith('group/')),
  ]);

/** Annotations are immutable. While hundreds of shards are founded, every readiness check and survey reads the same ones. */
const decoded = new WeakMap<ReadonlyMap<string, number>, Foundings>();

export function decodeFoundings(annotations: ReadonlyMap<string, number> = new Map()): Foundings {
  const known = decoded.get(annotations);
  if (known !== undefined) return known;
  const foundings = new Map<number, Founding>();
  decoded.set(annotations, foundings);
  for (const [name, generation] of annotations) {
    if (!/^group\/\d+$/.test(name)) continue;
    const [log, prefix] = [annotations.get(`${name}/log`), `${name}/founder/`];
    const origin = annotations.get(`${name}/origin`);
    const founders = (): readonly string[] =>
      [...annotations.keys()].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
    foundings.set(
      Number(name.slice('group/'.length)),
      log === undefined
        ? {
            generation,
            founders: founders(),
            log: null,
            ...(origin !== undefined && { origin: logIdOf(origin) }),
          }
        : { generation, log: logIdOf(log) },
    );
  }
  return foundings;
}

/** As in `RaftStatus.log`. */
const logIdOf = (log: number): string => log.toString(16).padStart(13, '0');
