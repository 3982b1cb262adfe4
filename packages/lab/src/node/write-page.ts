/** Writes the lab's page with the traces, live URLs and breakpoints of a command line in it. */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { destinationOf, fromDiskFailure } from '@cluster/core/node/support';
import type { Breakpoint } from '../breakpoint.ts';
import { BreakpointSearch } from '../breakpoint-search.ts';
import { isGzip } from '../gunzip.ts';
import { parseLiveUrl } from '../live-url.ts';
import { TraceReader, traceRefused } from '../trace-reader.ts';
import { nodeInflate, openTraces } from './open-traces.ts';

/**
 * Provides the HTML of the page, which contains {@link pageDataMarker}.
 * @param modules source files with the user's own worlds or machines, to be bundled into it.
 */
export type PageSource = (modules: readonly string[]) => Promise<string>;

/** The place in the page where traces and options are inserted. */
export const pageDataMarker = '<!--cluster-lab-data-->';

export interface PageContent {
  /** Traces, directories of traces, and source files. */
  readonly files: readonly string[];
  readonly live: readonly string[];
  readonly breakpoints: readonly Breakpoint[];
}

/** A browser is slow to load a page with a larger trace in it. The page can still open such a trace as a file. */
const embeddedBytesMax = 100 * 2 ** 20;

export const isModule = (path: string): boolean => /\.[cm]?[jt]s$/.test(path);

/**
 * @returns the page's URL, and a notice for each file that is incomplete or was left out, and for each breakpoint that is never hit.
 * @throws ClusterError `LAB_TRACE_REFUSED` if no trace can be opened, `LAB_NODE_REFUSED`, `DISK_DESTINATION_REFUSED`, before anything is written.
 */
export async function writePage(
  file: string,
  source: PageSource,
  content: PageContent,
): Promise<{ readonly url: string; readonly notices: readonly string[] }> {
  const { live, breakpoints } = content;
  const files = content.files.map(relativeToCaller);
  for (const url of live) parseLiveUrl(url);
  const searches = breakpoints.map((breakpoint) => new BreakpointSearch(breakpoint));
  const inputs = [...files];
  const { traces, refusals } = await openTraces(
    files.filter((path) => !isModule(path)),
    (path) => {
      inputs.push(path);
      return embedTrace(path, searches);
    },
    traceRefused,
  );
  // `<` is escaped because `</script` or `<!--` would end or corrupt the element.
  const options = JSON.stringify({ live, breakpoints, refusals }).replaceAll('<', '\\u003c');
  const data = [
    ...traces.map(({ element }) => element),
    `<script type="application/json" id="options">${options}</script>`,
  ];
  const html = (await source(files.filter(isModule))).replace(pageDataMarker, () => data.join('\n'));
  const { path, isStream } = destinationOf(file, { inputs });
  try {
    mkdirSync(dirname(path), { recursive: true });
    // Traces may contain data, and live URLs contain access tokens, so only the owner may read the file. An existing file would keep its permissions.
    const isPrivate = live.length > 0 || files.length > 0;
    if (isPrivate && !isStream) rmSync(path, { force: true });
    writeFileSync(path, html, { flag: isStream ? 'a' : 'w', ...(isPrivate && { mode: 0o600 }) });
  } catch (error) {
    throw fromDiskFailure(error, `Cannot write the page to ${path}`);
  }
  const missed = searches.filter(({ isHit }) => !isHit && traces.length > 0).map((one) => one.explain());
  const notices = [...refusals, ...traces.flatMap(({ notice }) => notice ?? []), ...missed];
  return { url: pathToFileURL(path).href, notices };
}

/** Package managers run scripts in the project root, and name the caller's directory in `INIT_CWD`. */
function relativeToCaller(path: string): string {
  const there = resolve(process.env['INIT_CWD'] ?? '', path);
  return there !== resolve(path) && existsSync(there) ? there : path;
}

/** Reads a trace as the page will, and passes its steps to the searches. */
async function embedTrace(
  path: string,
  searches: readonly BreakpointSearch[],
): Promise<{ readonly element: string; readonly notice: string | null }> {
  const { size } = statSync(path);
  if (size > embeddedBytesMax) {
    const limit = `its ${Math.round(size / 2 ** 20)} MiB exceed the limit of ${embeddedBytesMax / 2 ** 20} MiB`;
    throw traceRefused(path, `${limit}; drop the file on the page, or use \`cluster-lab step\``);
  }
  const bytes = readFileSync(path);
  const file = new Blob([bytes]);
  const reader = new TraceReader(path, nodeInflate);
  const add = (text: string | null): void => {
    for (const record of reader.add(text))
      if (record.kind === 'step') for (const one of searches) one.add(record);
  };
  for await (const text of reader.textOf(file)) add(text);
  add(null);
  const notice = reader.end();
  const name = basename(path).replaceAll(/[&"<>]/g, '_');
  const base64 = ((await isGzip(file)) ? bytes : gzipSync(bytes)).toString('base64');
  return { element: `<script type="application/x-cltrace" data-name="${name}">${base64}</script>`, notice };
}

/** Errors are ignored, because the URL is printed anyway. */
export function openInBrowser(url: string): void {
  const openers: Partial<Record<NodeJS.Platform, string>> = { darwin: 'open', win32: 'explorer' };
  const child = spawn(openers[process.platform] ?? 'xdg-open', [url], { detached: true, stdio: 'ignore' });
  child.on('error', () => undefined);
  child.unref();
}
