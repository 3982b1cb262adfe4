/** Finds the worker script. The release keeps this module in its own file, beside that script (tools/release/src/bundle.ts). */
import { existsSync } from 'node:fs';

/** @returns null if the script is not beside this module: in sources, and in a user's bundle that has no `worker.js`. */
export function defaultProgram(): URL | null {
  // A bundler that writes CommonJS may leave it out.
  const here = import.meta.url as string | undefined;
  if (here === undefined) return null;
  const program = new URL('./worker.js', here);
  return existsSync(program) ? program : null;
}
