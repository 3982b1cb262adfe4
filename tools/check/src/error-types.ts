/**
 * Every code that a manager throws as a plain string, in core. The types of a database name them, and it has neither the manager nor the
 * packages underneath.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { GeneratedFolder } from './generated.ts';

const file = 'error-codes.ts';

export const errorTypes: GeneratedFolder = {
  folder: 'packages/core/src/generated',
  extension: file,
  async render(root) {
    const manifest = join(root, 'packages/manager/package.json');
    if (!existsSync(manifest)) return new Map();
    const { dependencies } = JSON.parse(readFileSync(manifest, 'utf8')) as {
      readonly dependencies: Readonly<Record<string, string>>;
    };
    const names = ['@cluster/manager', ...Object.keys(dependencies)]
      .filter((name) => name.startsWith('@cluster/'))
      .map((name) => name.slice('@cluster/'.length));
    const codes = new Set((await Promise.all(names.map((name) => codesOf(root, name)))).flat());
    const lines = [...codes].toSorted().map((code) => `  | '${code}'\n`);
    return new Map([
      [
        file,
        `/** Generated from the lists of the packages by \`pnpm diagrams\`. */\n\n/** Every code that a manager or a client throws; a database has codes of its own. */\nexport type ClusterErrorCode =\n${lines.join('').trimEnd()};\n`,
      ],
    ]);
  },
};

async function codesOf(root: string, name: string): Promise<readonly string[]> {
  const files = ['error-codes.ts', 'errors.ts', 'base/errors.ts'].map((one) =>
    join(root, 'packages', name, 'src', one),
  );
  const list = files.find((one) => existsSync(one)) as string;
  const module = (await import(pathToFileURL(list).href)) as Readonly<Record<string, object>>;
  return Object.keys(module[`${name}Errors`] as object);
}
