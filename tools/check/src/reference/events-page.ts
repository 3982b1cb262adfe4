/** Every event of `manager.events()`, from the type of all of them. */
import type { ApiEntry, ApiExport } from './api-exports.ts';
import { code, type Page, tableOf, textOf } from './page.ts';

interface Events {
  readonly names: readonly string[];
  /** Each event with its fields. */
  readonly shapes: readonly string[];
  readonly text: string;
}

export function eventsPage(entries: readonly ApiEntry[]): Page {
  const types = new Map(
    entries.flatMap(({ exports }) =>
      exports.filter(({ kind }) => kind === 'type').map((one) => [one.name, one]),
    ),
  );
  const events = [...eventsIn('ClusterEvent', types, new Set())];
  const rows = events.map(({ shapes, text }) => [shapes.join(', '), text]);
  return {
    file: 'events.md',
    title: 'Events',
    about: 'what `manager.events()` yields',
    text: `\`for await (const event of manager.events())\` yields these events. \`event.type\` is the name, and the other fields are in parentheses. Each
event also has \`at\`, in milliseconds since the Unix epoch.\n\n${tableOf(['event', 'meaning'], rows)}`,
    entries: events.flatMap(({ names }) =>
      names.map((name) => ({ kind: 'event' as const, name, link: 'events.md' })),
    ),
  };
}

/** The events of a type: its own, and those of the types that it names. */
function* eventsIn(
  name: string,
  types: ReadonlyMap<string, ApiExport>,
  seen: Set<string>,
): Generator<Events> {
  const type = types.get(name);
  if (type === undefined || seen.has(name)) return;
  seen.add(name);
  const own = type.members.map(({ signature }) => signature).join('; ');
  // The fields of an object within an event are none of the event.
  const signature = type.signature.replaceAll(/\{(?![^{}]*\btype: ')[^{}]*\}/g, 'object');
  const choices = own === '' ? [...signature.matchAll(/\{([^{}]*)\}/g)].map(([, one = '']) => one) : [own];
  const names: string[] = [];
  const shapes: string[] = [];
  for (const choice of choices) {
    const kinds = [...(/\btype: ([^;]+)/.exec(choice)?.[1] ?? '').matchAll(/'(\w+)'/g)].map(
      ([, kind = '']) => kind,
    );
    const fields = [...choice.matchAll(/readonly (\w+)\??:/g)]
      .map(([, field = '']) => field)
      .filter((field) => field !== 'type' && field !== 'at');
    if (kinds.length === 0) continue;
    names.push(...kinds);
    shapes.push(
      `${kinds.map(code).join(', ')}${fields.length === 0 ? '' : ` (${fields.map(code).join(', ')})`}`,
    );
  }
  if (names.length > 0) yield { names, shapes, text: textOf(type.comment) };
  if (own === '')
    for (const [other] of type.signature.matchAll(/\b[A-Z]\w+\b/g)) yield* eventsIn(other, types, seen);
}
