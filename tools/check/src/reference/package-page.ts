/** A package's exports, except those that have a page of their own. */
import type { ApiEntry, ApiExport } from './api-exports.ts';
import { anchorOf, byName, code, type Page, textOf } from './page.ts';

/**
 * @param main the names with which the page opens.
 * @param shown the pages of classes that have their own.
 */
export function packagePage(
  name: string,
  entries: readonly ApiEntry[],
  main: readonly string[],
  shown: ReadonlyMap<string, string> = new Map(),
): Page {
  const file = `${name}.md`;
  const all = entries.flatMap(({ exports }) => exports);
  const listed = [...new Map(all.map((one) => [one.source, one])).values()]
    .filter((one) => !shown.has(one.name))
    .toSorted(byName);
  const first = main.flatMap((wanted) => listed.filter((one) => one.name === wanted));
  const itemsOf = (exports: readonly ApiExport[]): string =>
    exports
      .map((one) =>
        itemOf(
          one,
          entries.filter((entry) => entry.exports.some(({ source }) => source === one.source)),
        ),
      )
      .join('\n');
  const borrowed = entries.flatMap((entry) =>
    entry.borrowed.map((one) => `- ${code(one.name)} of ${code(one.from)}\n`),
  );
  const body = bodyOf([
    ['Start here', itemsOf(first)],
    ['Other exports', itemsOf(listed.filter((one) => !first.includes(one)))],
    ['Re-exported', [...new Set(borrowed)].toSorted().join('')],
  ]);
  const classes = [
    ...new Set(
      all.filter((one) => shown.has(one.name)).map((one) => `[${one.name}](${shown.get(one.name)}), `),
    ),
  ];
  return {
    file,
    title: `@cluster/${name}`,
    about: 'classes, functions and types',
    text: `See also ${classes.join('')}[the package](../../packages/${name}/README.md), [its settings](settings.md) and [its errors](errors.md).\n\n${body}`,
    entries: [...new Map(listed.map((one) => [one.name, one])).values()].map((one) => ({
      kind: one.kind === 'class' ? 'class' : 'function or type',
      name: one.name,
      of: `@cluster/${name}`,
      link: `${file}#${anchorOf(one.name)}`,
    })),
  };
}

type Section = readonly [title: string, text: string];

const bodyOf = (sections: readonly Section[]): string =>
  sections.flatMap(([title, text]) => (text === '' ? [] : [`## ${title}\n\n${text}`])).join('\n');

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
