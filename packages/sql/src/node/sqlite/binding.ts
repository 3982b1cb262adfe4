/** The native binding. `pnpm release` replaces this module by one that loads the copy inside the package (decision 0023). */
export { backup, constants, DatabaseSync } from '@photostructure/sqlite';
