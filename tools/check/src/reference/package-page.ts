/** What the entries of a package export, but for what has a page of its own. */
import type { ApiEntry, ApiExport } from './api-exports.ts';
import { isErrorList } from './errors-page.ts';
import { anchorOf, code, type Page, textOf } from './page.ts';

const kinds = [
  ['class', 'Classes'],
  ['function', 'Functions'],
  ['constant', 'Constants'],
  ['type', 'Types'],
] as const;

/** @param shown classes that have a page of their own. */
export function packagePage(
  name: string,
  entries: readonly ApiEntry[],
  shown: ReadonlySet<string> = new Set(),
): Page {
  const file = `${name}.md`;
  const listed = entries
    .flatMap(({ exports }) => exports)
    .filter((one) => !isErrorList(one) && !shown.has(one.name));
  return {
    file,
    title: `@cluster/${name}`,
    about: 'classes, functions and types',
    text: `[The package](../../packages/${name}/README.md), [its settings](settings.md), [its errors](errors.md).\n\n${apiPart(entries, shown)}`,
    entries: [...new Map(listed.map((one) => [one.name, one])).values()].map((one) => ({
      kind: one.kind === 'class' ? 'class' : 'function or type',
      name: one.name,
      of: `@cluster/${name}`,
      link: `${file}#${anchorOf(one.name)}`,
    })),
  };
}

function apiPart(entries: readonly ApiEntry[], shown: ReadonlySet<string>): string {
  const told = new Set<string>();
  const parts = entries.map(({ specifier, exports, borrowed }) => {
    const isElsewhere = (one: ApiExport): boolean => isErrorList(one) || shown.has(one.name);
    const fresh = exports.filter((one) => !told.has(one.source) && !isElsewhere(one));
    for (const { source } of fresh) told.add(source);
    const also = exports
      .filter((one) => !fresh.includes(one) && !isElsewhere(one))
      .map(({ name }) => code(name));
    const others = borrowed.map(({ name, from }) => `${code(name)} of ${code(from)}`);
    const lists = kinds.flatMap(([kind, title]) => {
      const found = fresh.filter((one) => one.kind === kind).toSorted((a, b) => (a.name < b.name ? -1 : 1));
      return found.length === 0 ? [] : [`### ${title}\n\n${found.map(itemOf).join('\n')}`];
    });
    const rest = [...also, ...others];
    if (rest.length > 0) lists.push(`Also exported here: ${rest.join(', ')}.\n`);
    return lists.length === 0 ? '' : `## ${specifier}\n\n${lists.join('\n')}`;
  });
  return parts.filter((part) => part !== '').join('\n');
}

function itemOf({ kind, name, signature, comment, members, source }: ApiExport): string {
  if (source.startsWith('src/generated/'))
    return `#### ${name}\n\n[The settings](settings.md), as passed by a program.\n`;
  const title =
    kind === 'class' || members.length > 0
      ? `#### ${name}\n\n${kind === 'class' ? '' : extendsOf(signature)}${textOf(comment)}\n`
      : `#### ${name}\n\n${code(shorten(signature))}\n\n${textOf(comment)}\n`;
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
