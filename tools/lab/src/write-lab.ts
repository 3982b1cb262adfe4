/** The `lab` command. It writes the page with the given traces, and opens it in a browser if there is one. */
import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, parse, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { guardSources, machineCharts, workspaceRoot } from '@cluster/check';
import { ClusterError, decodeTraceHeader, describeError } from '@cluster/core';
import { type Chart, layoutOutline, outlineOf } from '@cluster/diagrams';
import { asTyped, isWorldFile, loadModule } from '@cluster/worlds';
import { isMachine } from '@cluster/worlds/lab';
import { buildPage } from './build-page.ts';
import { nodeAddress } from './page/run/live-steps.ts';

export interface WriteLabOptions {
  /** Traces, and files with a world or with machines of the user. */
  readonly traces: readonly string[];
  /** Addresses of live nodes that the page watches. */
  readonly live?: readonly string[];
  readonly file: string;
  /** Whether to open the page in a browser. */
  readonly opens: boolean;
}

/** A browser takes long to open a page with a larger trace in it. Such a trace can be opened from the page instead. */
const enclosedBytesMax = 100 * 2 ** 20;

const refused = (path: string, why: string): ClusterError =>
  new ClusterError({
    code: 'LAB_TRACE_REFUSED',
    fault: 'caller',
    message: `${path} was not taken: ${why}.`,
    advice:
      'Give .cltrace files, e.g. those that `pnpm sim --trace DIR` has written, or machines and worlds that need nothing of Node.',
  });

/** @returns the address of the page. @throws ClusterError `LAB_TRACE_REFUSED`, `LAB_NODE_REFUSED`, before anything is written. */
export async function writeLab({ traces: given, live = [], file, opens }: WriteLabOptions): Promise<string> {
  const traces = given.map(asTyped).filter((path) => !isWorldFile(path));
  const modules = given.map(asTyped).filter(isWorldFile);
  for (const trace of traces) checkTrace(trace);
  for (const address of live) nodeAddress(address);
  const root = workspaceRoot();
  const charts = [...(await machineCharts(root)), ...(await ownCharts(modules))];
  const guards = guardSources(root);
  const page = await buildPage({ charts, guards, traces, modules, live }).catch((error: unknown) => {
    if (modules.length === 0) throw error;
    throw refused(modules.join(', '), `a browser cannot run it (${describeError(error)})`);
  });
  const path = resolve(file);
  mkdirSync(dirname(path), { recursive: true });
  if (live.length > 0) {
    // Anybody who can read the addresses may watch the nodes, so only this user may read the file. An existing file is
    // removed first, because it would keep its permissions.
    rmSync(path, { force: true });
    writeFileSync(path, page, { mode: 0o600 });
  } else writeFileSync(path, page);
  const address = pathToFileURL(path).href;
  if (opens) openInBrowser(address);
  return address;
}

/** The statecharts of the machines that files of the user export. @throws ClusterError `SIM_WORLD_INVALID` */
async function ownCharts(modules: readonly string[]): Promise<readonly Chart[]> {
  const charts: Chart[] = [];
  for (const path of modules)
    for (const machine of Object.values(await loadModule(path)).filter(isMachine))
      charts.push(await layoutOutline(parse(path).name, machine.id, outlineOf(machine)));
  return charts;
}

/** Checks only the first line of a trace. The page reports errors in the other lines. */
function checkTrace(path: string): void {
  let head = '';
  try {
    const { size } = statSync(path);
    if (size > enclosedBytesMax) {
      const why = `it has ${Math.round(size / 2 ** 20)} MiB; drop it on the page, or walk it with \`pnpm step\``;
      throw refused(path, why);
    }
    head = readHead(path);
  } catch (error) {
    throw ClusterError.is(error) ? error : refused(path, describeError(error));
  }
  if (head.startsWith('\u001f')) return;
  try {
    decodeTraceHeader(head.split('\n')[0] ?? '');
  } catch {
    throw refused(path, 'it is no trace: its first line is not the header of one');
  }
}

const headBytes = 2 ** 20;

function readHead(path: string): string {
  const file = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(headBytes);
    return bytes.toString('utf8', 0, readSync(file, bytes));
  } finally {
    closeSync(file);
  }
}

/** Errors are ignored, because the address of the page is printed anyway. */
function openInBrowser(address: string): void {
  const openers: Partial<Record<NodeJS.Platform, string>> = { darwin: 'open', win32: 'explorer' };
  const opener = openers[process.platform] ?? 'xdg-open';
  const child = spawn(opener, [address], { detached: true, stdio: 'ignore' });
  child.on('error', () => undefined);
  child.unref();
}
