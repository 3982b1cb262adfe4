/** The settings, options and flags that are refused, and what replaces them. */
import { removedNames } from '@cluster/core/support';
import { code, type Page, tableOf } from './page.ts';

export const removedNamesPage: Page = {
  file: 'removed-names.md',
  title: 'Removed names',
  about: 'settings, options and flags that are refused, and what replaces them',
  text: `Each of these names is refused with an error that says what to do. A setting of \`create()\` is also refused in a config file, as an environment
variable, and by the package that owns its section.

${tableOf(
  ['removed', 'from', 'instead'],
  removedNames.map((removed) => [
    code(removed.name),
    /\(\)$|^cluster /.test(removed.of) ? code(removed.of) : removed.of,
    'use' in removed ? code(removed.use) : removed.step,
  ]),
)}`,
  entries: [],
};
