/** A page for each main class. Its members stand in the order of use, with the examples of a program that a test runs. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiEntry, ApiExport, ApiMember } from './api-exports.ts';
import { anchorOf, code, type Page, textOf } from './page.ts';

export const classExamples = 'tools/check/examples/classes.ts';

interface Part {
  readonly title: string;
  /** By member: the lines that show it, if there are any. */
  readonly examples: Map<string, string>;
}

export function classPages(root: string, entries: readonly ApiEntry[]): readonly Page[] {
  const file = join(root, classExamples);
  if (!existsSync(file)) return [];
  const types = new Map(
    entries.flatMap(({ specifier, exports }) =>
      exports.map((one) => [one.name, { specifier, ...one }] as const),
    ),
  );
  const classes = [...partsOf(readFileSync(file, 'utf8'))].map(([heading, parts]) => {
    const [title = '', name = title] = heading.split(': ');
    const type = types.get(name);
    if (type === undefined) throw new Error(`${classExamples} shows ${name}, which no package exports.`);
    return { title, type, parts };
  });
  const pages = new Map(classes.map(({ title, type }) => [type.name, `${title}.md`]));
  const linkOf = (name: string): string | undefined => {
    const home = types.get(name)?.specifier.split('/')[1];
    return pages.get(name) ?? (home === undefined ? undefined : `${home}.md#${anchorOf(name)}`);
  };
  return classes.map(({ title, type, parts }) => {
    // What is about the class itself needs no link.
    const linkTypes = linksTo((name) => (name === type.name ? undefined : linkOf(name)));
    return classPage(title, type, membersOf(type, types), parts, linkTypes);
  });
}

/** The types that signatures name, as a line of links. */
const linksTo =
  (linkOf: (name: string) => string | undefined) =>
  (signatures: string): string => {
    const names = new Set(signatures.match(/\b[A-Z]\w+/g));
    const links = [...names].flatMap((name) => {
      const link = linkOf(name);
      return link === undefined ? [] : [`[${name}](${link})`];
    });
    return links.length === 0 ? '' : `Types: ${links.join(', ')}`;
  };

/** The parts of each class, as the markers in the program divide it. */
function partsOf(program: string): ReadonlyMap<string, readonly Part[]> {
  const classes = new Map<string, Part[]>();
  for (const section of program.split(/^\/\/(?=[#:-])/m).slice(1)) {
    const [head = '', ...lines] = section.split('\n');
    const [, marker, name = ''] = /^(##?|:|-) ?(.*)$/.exec(head) ?? [];
    const parts = [...classes.values()].at(-1) ?? [];
    if (marker === '#') classes.set(name, []);
    if (marker === '##') parts.push({ title: name, examples: new Map() });
    if (marker === ':') parts.at(-1)?.examples.set(name, lines.join('\n').trim());
  }
  return classes;
}

/** Its own, and those of the interfaces that it extends. */
function membersOf(type: ApiExport, types: ReadonlyMap<string, ApiExport>): readonly ApiMember[] {
  const [, bases = ''] = type.kind === 'class' ? [] : (/\bextends (.*)$/.exec(type.signature) ?? []);
  const inherited = (bases === '' ? [] : bases.split(', ')).flatMap((name) => {
    const base = types.get(name.replace(/<.*/, ''));
    if (base === undefined) throw new Error(`${type.name} extends ${name}, which no package exports.`);
    return membersOf(base, types);
  });
  return [...type.members, ...inherited];
}

function classPage(
  title: string,
  { name, specifier, comment }: ApiExport & { readonly specifier: string },
  members: readonly ApiMember[],
  parts: readonly Part[],
  linkTypes: (signatures: string) => string,
): Page {
  const left = new Map<string, ApiMember[]>();
  for (const member of members) left.set(nameOf(member), [...(left.get(nameOf(member)) ?? []), member]);
  const told: string[] = [];
  const tell = (member: string, example: string): string => {
    const found = left.get(member);
    if (found === undefined)
      throw new Error(`${classExamples} shows ${name}.${member}, which does not exist.`);
    left.delete(member);
    told.push(member);
    const texts = found.map((one) => `${code(one.signature)}\n\n${textOf(one.comment)}`.trim());
    const lines = example === '' ? '' : `\`\`\`ts\n${example}\n\`\`\``;
    const links = linkTypes(found.map(({ signature }) => signature).join(' '));
    return [`### ${member}`, ...texts, lines, links].filter((part) => part !== '').join('\n\n');
  };
  const sections = parts.map(({ title, examples }) =>
    [`## ${title}`, ...[...examples].map(([member, example]) => tell(member, example))].join('\n\n'),
  );
  if (left.size > 0)
    throw new Error(
      `${classExamples} has no section for these members of ${name}: ${[...left.keys()].join(', ')}.`,
    );
  const links = told
    .filter(isWord)
    .map((member) => `[${member}](#${anchorOf(member)})`)
    .join(' · ');
  return {
    file: `${title}.md`,
    title,
    about: textOf(comment).replace(/(?<=\.) .*$/s, ''),
    text: `${textOf(comment)}${title === name ? ` From ${code(specifier)}.` : ''}\n\n${links}\n\n${sections.join('\n\n')}`,
    entries: [
      { kind: 'class', name, link: `${title}.md` },
      ...told.filter(isWord).map((member) => ({
        kind: 'class' as const,
        name: member,
        of: title,
        link: `${title}.md#${anchorOf(member)}`,
      })),
    ],
  };
}

/** Excludes `[Symbol.asyncDispose]`, which users do not call by name. */
const isWord = (member: string): boolean => /^\w/.test(member);

/** The name in a signature. */
const nameOf = ({ signature }: ApiMember): string =>
  /^(?:(?:static|readonly|get|set|async) )*\*?([\w$]+|\[.*?\])/.exec(signature)?.[1] ?? signature;
