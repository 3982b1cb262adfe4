/** A package's exports, except those that have a page of their own: the common names on one page, and the building blocks on another. */
import type { ApiEntry, ApiExport } from './api-exports.ts';
import { isErrorList } from './errors-page.ts';
import { anchorOf, byName, code, type IndexEntry, type Page, textOf } from './page.ts';

/**
 * @param main the names with which the first page opens.
 * @param shown the pages of classes that have their own.
 */
export function packagePages(
  name: string,
  entries: readonly ApiEntry[],
  main: readonly string[],
  shown: ReadonlyMap<string, string> = new Map(),
): readonly [common: Page, buildingBlocks: Page] {
  const [file, blocksFile] = [`${name}.md`, `${name}.building-blocks.md`];
  const all = entries.flatMap(({ exports }) => exports);
  const listed = [...new Map(all.map((one) => [one.source, one])).values()]
    .filter((one) => !isErrorList(one) && !shown.has(one.name))
    .toSorted(byName);
  const first = main.flatMap((wanted) => listed.filter((one) => one.name === wanted));
  const used = usedBy([...first, ...all.filter((one) => shown.has(one.name))], listed);
  const types = [...used].filter((one) => listed.includes(one) && !first.includes(one));
  const blocks = listed.filter((one) => !used.has(one));
  const itemsOf = (exports: readonly ApiExport[]): string =>
    exports
      .map((one) =>
        itemOf(
          one,
          entries.filter((entry) => entry.exports.some(({ source }) => source === one.source)),
        ),
      )
      .join('\n');
  const lines = (line: (entry: ApiEntry) => readonly string[]): string =>
    [...new Set(entries.flatMap(line))]
      .toSorted()
      .map((one) => `- ${one}\n`)
      .join('');
  const blockSections: readonly Section[] = [
    ['Exports', itemsOf(blocks)],
    ['Re-exported', lines(({ borrowed }) => borrowed.map((one) => `${code(one.name)} of ${code(one.from)}`))],
  ];
  const body = bodyOf([
    ['Start here', itemsOf(first)],
    ['Types that these use', itemsOf(types)],
  ]);
  const classes = [
    ...new Set(
      all.filter((one) => shown.has(one.name)).map((one) => `[${one.name}](${shown.get(one.name)}), `),
    ),
  ];
  const indexOf = (exports: readonly ApiExport[], page: string): readonly IndexEntry[] =>
    [...new Map(exports.map((one) => [one.name, one])).values()].map((one) => ({
      kind: one.kind === 'class' ? 'class' : 'function or type',
      name: one.name,
      of: `@cluster/${name}`,
      link: `${page}#${anchorOf(one.name)}`,
    }));
  return [
    {
      file,
      title: `@cluster/${name}`,
      about: 'classes, functions and types',
      text: `See also ${classes.join('')}[the package](../../packages/${name}/README.md), [its settings](settings.md), [its errors](errors.md) and [its building blocks](${blocksFile}).\n\n${body}`,
      entries: indexOf([...first, ...types], file),
    },
    {
      file: blocksFile,
      title: `@cluster/${name}: building blocks`,
      about: '',
      text: `Most programs need only [the common names](${file}).\n\n${bodyOf(blockSections)}`,
      entries: indexOf(blocks, blocksFile),
    },
  ];
}

type Section = readonly [title: string, text: string];

const bodyOf = (sections: readonly Section[]): string =>
  sections.flatMap(([title, text]) => (text === '' ? [] : [`## ${title}\n\n${text}`])).join('\n');

/** `roots`, the exports that their signatures name, and those that these name in turn. */
function usedBy(roots: readonly ApiExport[], exports: readonly ApiExport[]): ReadonlySet<ApiExport> {
  const namedBy = (one: ApiExport): readonly ApiExport[] => {
    const signatures = [one, ...one.members].map(({ signature }) => signature).join(' ');
    const names = new Set(signatures.match(/\b[A-Z]\w*/g));
    return exports.filter(({ name }) => names.has(name));
  };
  const direct = roots.flatMap(namedBy);
  return new Set([...roots, ...direct, ...direct.flatMap(namedBy)]);
}

function itemOf(
  { kind, name, signature, comment, members, source }: ApiExport,
  homes: readonly ApiEntry[],
): string {
  const heading = `### ${name}\n\nFrom ${homes.map(({ specifier }) => code(specifier)).join(' or ')}.`;
  if (source.startsWith('src/generated/'))
    return `${heading}\n\n[The settings](settings.md), as passed by a program.\n`;
  const title =
    kind === 'class' || members.length > 0
      ? `${heading}\n\n${kind === 'class' ? '' : extendsOf(signature)}${textOf(comment)}\n`
      : `${heading}\n\n${code(shorten(signature))}\n\n${textOf(comment)}\n`;
  const list = members.map((member) => `- ${code(member.signature)} ${textOf(member.comment)}`.trimEnd());
  return `${title.trimEnd()}\n${list.length === 0 ? '' : `\n${list.join('\n')}\n`}`;
}

/** Where an interface begins with what another has. The members of a class are all listed. */
function extendsOf(signature: string): string {
  const [, base] = /\bextends (.*)$/.exec(signature) ?? [];
  return base === undefined ? '' : `Extends ${code(base)}. `;
}

const signatureMax = 600;
const shorten = (signature: string): string =>
  signature.length <= signatureMax ? signature : `${signature.slice(0, signatureMax)} …`;
