/** Every error code of the packages, each with what to do. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { WorkspacePackage } from '../workspace.ts';
import type { ApiEntry, ApiExport } from './api-exports.ts';
import { anchorOf, byName, type Page } from './page.ts';

/** The codes of a package, which this page has instead of its own. */
export const isErrorList = ({ kind, name }: ApiExport): boolean =>
  kind === 'constant' && /^[a-z]\w*Errors$/.test(name);

/** What a code means, or whose fault it is and what to do. */
type ErrorText = string | { readonly fault: string; readonly advice: string };

export async function errorsPage(
  packages: readonly { readonly member: WorkspacePackage; readonly entries: readonly ApiEntry[] }[],
): Promise<Page> {
  const advice = new Map<string, string>();
  for (const { member, entries } of packages) {
    const list = entries.flatMap(({ exports }) => exports).find(isErrorList);
    if (list === undefined) continue;
    const file = join(member.folder, list.source.split('#', 1)[0] as string);
    const module = (await import(pathToFileURL(file).href)) as Record<string, unknown>;
    for (const [code, text] of Object.entries(module[list.name] as Readonly<Record<string, ErrorText>>))
      advice.set(code, typeof text === 'string' ? text : text.advice);
  }
  const errors = [...advice].map(([name, text]) => ({ name, text })).toSorted(byName);
  return {
    file: 'errors.md',
    title: 'Errors',
    about: 'every error code, with advice',
    text: `Every error is a \`ClusterError\` with a \`code\`. Its message says what failed, and its \`advice\` what to do.
See [error handling](../guides/write-and-read.md#errors).\n\n${errors.map(({ name, text }) => `### ${name}\n\n${text}`).join('\n\n')}`,
    entries: errors.map(({ name }) => ({ kind: 'error', name, link: `errors.md#${anchorOf(name)}` })),
  };
}
