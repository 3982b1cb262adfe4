/** Writes the page that `@cluster/lab` ships to the given path. `pnpm release` runs it. */
import { writeFileSync } from 'node:fs';
import { buildPage } from './build-page.ts';

writeFileSync(process.argv[2] as string, await buildPage());
