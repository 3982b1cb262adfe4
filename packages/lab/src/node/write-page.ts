/** Writes the lab's page with the traces, live URLs and breakpoints of a command line in it. */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { ClusterError } from '@cluster/core';
import { destinationOf, fromDiskFailure } from '@cluster/core/node/support';
import { decodeTraceStart, describeError } from '@cluster/core/support';
import type { Breakpoint } from '../breakpoint.ts';
import { parseLiveUrl } from '../live-url.ts';

/**
 * Provides the HTML of the page, which contains {@link pageDataMarker}.
 * @param modules source files with the user's own worlds or machines, to be bundled into it.
 */
export type PageSource = (modules: readonly string[]) => Promise<string>;

/** The place in the page where traces and options are inserted. */
export const pageDataMarker = '<!--cluster-lab-data-->';

export interface PageContent {
  /** Traces and source files. */
  readonly files: readonly string[];
  readonly live: readonly string[];
  readonly breakpoints: readonly Breakpoint[];
}

/** A browser is slow to load a page with a larger trace in it. The page can still open such a trace as a file. */
const embeddedBytesMax = 100 * 2 ** 20;

const fileError = (path: string, reason: string): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `Cannot open ${path}: ${reason}.`,
    advice: 'Pass .cltrace files, as written by dumpTrace() or by a failing simulation.',
  });

export const isModule = (path: string): boolean => /\.[cm]?[jt]s$/.test(path);

/** @returns the page's URL. @throws ClusterError `LAB_TRACE_REFUSED`, `LAB_NODE_REFUSED`, `DISK_DESTINATION_REFUSED`, before anything is written. */
export async function writePage(file: string, source: PageSource, content: PageContent): Promise<string> {
  const { live, breakpoints } = content;
  const files = content.files.map(relativeToCaller);
  for (const url of live) parseLiveUrl(url);
  // `<` is escaped because `</script` or `<!--` would end or corrupt the element.
  const options = JSON.stringify({ live, breakpoints }).replaceAll('<', '\\u003c');
  const data = [
    ...files.filter((path) => !isModule(path)).map(embedTrace),
    `<script type="application/json" id="options">${options}</script>`,
  ];
  const html = (await source(files.filter(isModule))).replace(pageDataMarker, () => data.join('\n'));
  const { path, isStream } = destinationOf(file, { inputs: files });
  try {
    mkdirSync(dirname(path), { recursive: true });
    // Traces may contain data, and live URLs contain access tokens, so only the owner may read the file. An existing file would keep its permissions.
    const isPrivate = live.length > 0 || files.length > 0;
    if (isPrivate && !isStream) rmSync(path, { force: true });
    writeFileSync(path, html, { flag: isStream ? 'a' : 'w', ...(isPrivate && { mode: 0o600 }) });
  } catch (error) {
    throw fromDiskFailure(error, `Cannot write the page to ${path}`);
  }
  return pathToFileURL(path).href;
}

/** Package managers run scripts in the project root, and name the caller's directory in `INIT_CWD`. */
function relativeToCaller(path: string): string {
  const there = resolve(process.env['INIT_CWD'] ?? '', path);
  return there !== resolve(path) && existsSync(there) ? there : path;
}

function embedTrace(path: string): string {
  const bytes = readTrace(path);
  const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b;
  try {
    // Only the first line is checked here. The page reports errors in the others.
    if (!isGzip)
      decodeTraceStart(bytes.toString('utf8', 0, bytes.includes('\n') ? bytes.indexOf('\n') : undefined));
  } catch {
    throw fileError(path, 'its first line is not a valid trace header');
  }
  const name = basename(path).replaceAll(/[&"<>]/g, '_');
  const base64 = (isGzip ? bytes : gzipSync(bytes)).toString('base64');
  return `<script type="application/x-cltrace" data-name="${name}">${base64}</script>`;
}

function readTrace(path: string): Buffer {
  let size: number;
  try {
    ({ size } = statSync(path));
    if (size <= embeddedBytesMax) return readFileSync(path);
  } catch (error) {
    throw fileError(path, describeError(error));
  }
  const limit = `its ${Math.round(size / 2 ** 20)} MiB exceed the limit of ${embeddedBytesMax / 2 ** 20} MiB`;
  throw fileError(path, `${limit}; drop the file on the page, or use \`cluster-lab step\``);
}

/** Errors are ignored, because the URL is printed anyway. */
export function openInBrowser(url: string): void {
  const openers: Partial<Record<NodeJS.Platform, string>> = { darwin: 'open', win32: 'explorer' };
  const child = spawn(openers[process.platform] ?? 'xdg-open', [url], { detached: true, stdio: 'ignore' });
  child.on('error', () => undefined);
  child.unref();
}
