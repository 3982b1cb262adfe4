/** Every error code of the packages, each with what to do. */
import { errorsOf } from '../error-types.ts';
import type { WorkspacePackage } from '../workspace.ts';
import { anchorOf, byName, type Page } from './page.ts';

export async function errorsPage(members: readonly WorkspacePackage[]): Promise<Page> {
  const advice = new Map<string, string>();
  for (const member of members)
    for (const [code, text] of Object.entries(await errorsOf(member)))
      advice.set(code, typeof text === 'string' ? text : text.advice);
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
