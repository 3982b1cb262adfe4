import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { bundle, type OtherCheckout } from '@cluster/programs';

/** Bundles programs that use `@cluster/sql`, and its worker. */
export function bundleWithSql<Name extends string>(
  outdir: string,
  programs: Readonly<Record<Name, string>>,
  packagesOf?: OtherCheckout,
): Promise<Readonly<Record<Name | 'worker', string>>> {
  // The native engine is loaded from where it is installed.
  const engine = '@photostructure/sqlite';
  const installed = dirname(createRequire(import.meta.url).resolve(`${engine}/package.json`));
  return bundle<Name | 'worker'>({
    programs: { ...programs, worker: join(import.meta.dirname, 'worker.ts') },
    outdir,
    outside: { [engine]: join(installed, 'dist/index.mjs') },
    packagesOf,
  });
}
