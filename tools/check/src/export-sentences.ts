/** Every exported name must have a doc comment, which editors show. */
import { apiEntries } from './reference/api-exports.ts';
import { workspacePackages } from './workspace.ts';

/** @returns a line for each exported name without a comment, once where several entries export it. */
export function checkExportSentences(root: string): readonly string[] {
  const missing = new Set<string>();
  for (const one of workspacePackages(root)) {
    if (one.kind !== 'packages') continue;
    for (const { exports } of apiEntries(one, true))
      for (const { comment, name, source } of exports) {
        // Those are explained setting by setting.
        if (comment !== '' || source.startsWith('src/generated/')) continue;
        missing.add(`packages/${one.name}/${source.split('#', 1)[0]} exports ${name} without a comment`);
      }
  }
  return [...missing];
}
