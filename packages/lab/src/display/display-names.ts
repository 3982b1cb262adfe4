/** Translates between the released names of a machine, which code and traces use, and the standard terms that people read. */
import { type MachineTerms, standardTerms } from './standard-terms.ts';

/** The names under which one machine is shown. */
export interface DisplayNames {
  /** Translates a name, or every name in a state path, transition name or label. Do not pass prose or a user's data. */
  readonly shown: (text: string) => string;
  /** The inverse of `shown`. It leaves released names as they are. */
  readonly released: (text: string) => string;
  /** Translates an instance name that repeats the machine ID. */
  readonly instance: (name: string) => string;
}

const same = (text: string): string => text;
const unchanged: DisplayNames = { shown: same, released: same, instance: same };

function replacer(pairs: readonly (readonly [from: string, to: string])[]): (text: string) => string {
  const words = new Map(pairs);
  const choices = pairs.map(([from]) => from.replaceAll('.', '\\.'));
  const pattern = new RegExp(`\\b(?:${choices.join('|')})\\b`, 'g');
  return (text) => text.replace(pattern, (word) => words.get(word) ?? word);
}

/** `raft.role` is `role`. */
export const shortId = (id: string): string => id.slice(id.lastIndexOf('.') + 1);

function namesOf(machine: string, { id = machine, instance, names }: MachineTerms): DisplayNames {
  const pairs = [[machine, id] as const, ...Object.entries(names)];
  return {
    // A displayed ID may end with the released one.
    shown: replacer([[id, id], ...pairs]),
    released: replacer(pairs.map(([released, shown]) => [shown, released])),
    instance: (name) => {
      if (name === machine) return id;
      return instance !== undefined && name.split(':')[0] === instance
        ? shortId(id) + name.slice(instance.length)
        : name;
    },
  };
}

const known = new Map(
  Object.entries(standardTerms).map(([machine, terms]) => [
    machine,
    { core: terms.core, names: namesOf(machine, terms) },
  ]),
);

const runs = (core: string, ours: string): boolean => core === ours || core.startsWith(`${ours}:`);

/**
 * The display names of a machine. A user's machine keeps its names, even if it has the ID of one of ours.
 * @param core the core that ran it, as in a trace. Omit it only for a machine that an `@cluster` package exports.
 */
export function displayNames(machine: string, core?: string): DisplayNames {
  const found = known.get(machine);
  return found !== undefined && (core === undefined || runs(core, found.core)) ? found.names : unchanged;
}

const byCore = new Map<string, string[]>();
for (const [machine, { core }] of known) byCore.set(core, [...(byCore.get(core) ?? []), machine]);

/** The IDs of the machines of a core that have display names. */
export const renamedMachinesOf = (core: string): readonly string[] =>
  byCore.get(core.split(':')[0] ?? '') ?? [];
