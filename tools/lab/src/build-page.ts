/** Builds the page as a single HTML file that loads nothing else, so that it can be opened from a disk and passed on. */
import { join, parse, resolve } from 'node:path';
import { build, type Plugin, stop } from 'esbuild';
import { machineCharts, workspaceRoot } from '@cluster/check';
import { ClusterError, describeError } from '@cluster/core';
import { type Chart, layoutOutline, outlineOf } from '@cluster/diagrams';
import { pageDataMarker } from '@cluster/lab/node';
import { machineSources } from './machine-sources.ts';

/** The page can neither load nor send anything, whatever a trace contains. It may only connect to live nodes on this machine. */
const policy = [
  "default-src 'none'",
  "script-src 'unsafe-inline'",
  'worker-src blob:',
  "style-src 'unsafe-inline'",
  'img-src data:',
  'connect-src http://127.0.0.1:*',
].join('; ');

/**
 * @param modules source files with the user's own worlds or machines, which the page runs.
 * @returns the page, into which `cluster-lab` inserts traces and options.
 */
export async function buildPage(modules: readonly string[] = []): Promise<string> {
  const root = workspaceRoot();
  const ours = await machineCharts(root);
  const charts = [...ours, ...(modules.length === 0 ? [] : await ownCharts(modules))];
  const [page, simulator] = await Promise.all([
    bundle(`import './main.tsx';`),
    bundle(simulatorWith(modules)).catch((error: unknown) => {
      throw modules.length === 0 ? error : notForBrowsers(modules, error);
    }),
  ]);
  await stop();
  return [
    '<!doctype html>',
    '<html lang="en">',
    '<meta charset="utf-8">',
    `<meta http-equiv="Content-Security-Policy" content="${policy}">`,
    '<meta name="viewport" content="width=device-width">',
    '<title>Cluster Lab</title>',
    '<link rel="icon" href="data:,">',
    `<style>${page.css}</style>`,
    '<div id="page"></div>',
    embedJson('charts', charts),
    pageDataMarker,
    `<script>${page.js}</script>`,
    `<script type="text/plain" id="simulator">${simulator.js}</script>`,
    embedJson('sources', machineSources(root, ours)),
    '</html>',
    '',
  ].join('\n');
}

interface Bundle {
  readonly js: string;
  readonly css: string;
}

const folder = join(import.meta.dirname, 'page');

/** The simulator, and what the user has given. */
const simulatorWith = (modules: readonly string[]): string =>
  [
    `import './simulator-script.ts';`,
    `import { addOwn } from '@cluster/worlds/lab';`,
    ...modules.map((path, at) => `import * as own${at} from ${JSON.stringify(resolve(path))};`),
    ...modules.map((path, at) => `addOwn(${JSON.stringify(parse(path).name)}, own${at});`),
  ].join('\n');

/** A file of the user may lie anywhere. Packages that its folder does not have come from here. */
const packagesFromHere: Plugin = {
  name: 'packages from here',
  setup(build) {
    // The manifest of this package says that its modules only export. These two are run.
    build.onResolve({ filter: /^\.\/(main|simulator-script)\.tsx?$/ }, ({ path }) => ({
      path: join(folder, path),
      sideEffects: true,
    }));
    build.onResolve({ filter: /^[@a-z][^:]*$/ }, async ({ path, resolveDir, kind, pluginData }) => {
      if (pluginData === packagesFromHere) return undefined;
      const how = { kind, pluginData: packagesFromHere };
      const found = await build.resolve(path, { ...how, resolveDir });
      return found.errors.length === 0 ? found : build.resolve(path, { ...how, resolveDir: folder });
    });
  },
};

async function bundle(contents: string): Promise<Bundle> {
  const result = await build({
    stdin: { contents, resolveDir: folder, loader: 'ts' },
    plugins: [packagesFromHere],
    outdir: 'out',
    write: false,
    bundle: true,
    platform: 'browser',
    target: 'chrome123',
    format: 'iife',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    conditions: ['@cluster/source'],
    minify: true,
    legalComments: 'none',
    logLevel: 'error',
  });
  const textOf = (ending: string): string =>
    result.outputFiles.find(({ path }) => path.endsWith(ending))?.text ?? '';
  // `</script` in a string of the code would end the element.
  return {
    js: textOf('.js').replaceAll('</script', '<\\/script'),
    css: textOf('.css').replaceAll('</style', '<\\/style'),
  };
}

/** `<` is escaped because `</script` or `<!--` would end or corrupt the element. */
const embedJson = (id: string, value: unknown): string =>
  `<script type="application/json" id="${id}">${JSON.stringify(value).replaceAll('<', '\\u003c')}</script>`;

/** The statecharts of the machines that the user's files export. @throws ClusterError `SIM_WORLD_INVALID` */
async function ownCharts(modules: readonly string[]): Promise<readonly Chart[]> {
  const [{ loadModule }, { isMachine }] = await Promise.all([
    import('@cluster/worlds'),
    import('@cluster/worlds/lab'),
  ]);
  const charts: Chart[] = [];
  for (const path of modules)
    for (const machine of Object.values(await loadModule(path)).filter(isMachine))
      charts.push(await layoutOutline(parse(path).name, machine.id, outlineOf(machine)));
  return charts;
}

const notForBrowsers = (modules: readonly string[], cause: unknown): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `Cannot bundle ${modules.join(', ')} for the browser: ${describeError(cause)}.`,
    advice: 'Machines and worlds for the lab must not import Node modules.',
    cause,
  });
