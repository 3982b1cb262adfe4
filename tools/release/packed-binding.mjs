/** Loads the copy of the SQLite binding in this package. In a release, this file replaces `sqlite/binding.js` of `@cluster/sql`. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const load = createRequire(import.meta.url);
const file = 'vendor/sqlite/lib/index.cjs';

// A bundler moves this module, but not the addon. It is then found in an installed package: the single one, the all-in-one, or the one from git.
const installed = ['sql', 'manager/packages/sql', 'manager/release/package/packages/sql'];
const candidates = [
  fileURLToPath(new URL(`../../${file}`, import.meta.url)),
  ...(load.resolve.paths('@cluster/sql') ?? []).flatMap((modules) =>
    installed.map((directory) => join(modules, '@cluster', directory, 'dist', file)),
  ),
];

// A bundle may also be deployed with the binding as its only dependency.
export const { backup, constants, DatabaseSync } = load(
  candidates.find((path) => existsSync(path)) ?? '@photostructure/sqlite',
);
