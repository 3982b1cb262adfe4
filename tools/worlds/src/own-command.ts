/**
 * `cluster-sim`, the `sim` command for those who have installed the packages: it runs a world of their own. The release
 * puts it into `@cluster/sim`, with what it needs of this tool.
 */
import { register } from 'node:module';
import { parseArgs } from 'node:util';
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { isWorldFile, loadWorld, runOwnWorld } from './own-worlds.ts';

const usage = `Usage: cluster-sim FILE [--seeds A..B] [--trace DIR] [--json]

Runs the world that FILE exports once for each seed; default 1..500. The traces of failing seeds go to
DIR; default .cluster/failures.
`;

/** Node runs only the TypeScript whose types can be erased. */
const removeTypes = `
  import { readFileSync } from 'node:fs';
  import { createRequire } from 'node:module';
  import { fileURLToPath } from 'node:url';
  export function load(url, context, next) {
    if (!/^file:.*\\.m?ts$/.test(url)) return next(url, context);
    const { transformSync } = createRequire(${JSON.stringify(import.meta.url)})('@swc/wasm-typescript');
    const filename = fileURLToPath(url);
    const text = readFileSync(filename, 'utf8');
    try {
      return { format: 'module', shortCircuit: true, source: transformSync(text, { mode: 'transform', filename }).code };
    } catch ({ message, startLine }) {
      throw new SyntaxError(filename + ':' + startLine + ': ' + message);
    }
  }`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: 'string', default: '1..500' },
      trace: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  const [file = '', ...more] = positionals;
  if (values.help === true || !isWorldFile(file) || more.length > 0) {
    (values.help === true ? process.stdout : process.stderr).write(usage);
    return values.help === true ? 0 : 2;
  }
  register(`data:text/javascript,${encodeURIComponent(removeTypes)}`);
  return runOwnWorld(await loadWorld(file), { ...values, isInstalled: true });
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`${ClusterError.is(error) ? error.line : describeError(error)}\n`);
  return 2;
});
