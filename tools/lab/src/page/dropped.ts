/** Reads what is dropped on the page: files, and directories of traces. */
import { isTraceName, noTraceFiles, traceRefused } from '@cluster/lab/internal';

export interface DroppedDirectory {
  readonly name: string;
  /** @throws ClusterError if it has no traces, or cannot be read. */
  traces(): Promise<readonly File[]>;
}

/** The older `webkitGetAsEntry()` cannot list a directory for a page that was opened from a file. */
interface WithHandle {
  getAsFileSystemHandle?(): Promise<{ values(): AsyncIterable<FileSystemHandle> }>;
}

/** To be called during the event: afterwards, its items are empty. */
export const droppedIn = ({ dataTransfer }: DragEvent): readonly (File | DroppedDirectory)[] =>
  Array.from(dataTransfer?.items ?? [], (item) => {
    const entry = item.webkitGetAsEntry();
    if (entry?.isDirectory !== true) return item.getAsFile();
    const handle = (item as WithHandle).getAsFileSystemHandle?.();
    return { name: entry.name, traces: () => tracesIn(entry.name, handle) };
  }).filter((one) => one !== null);

async function tracesIn(
  name: string,
  handle: Promise<{ values(): AsyncIterable<FileSystemHandle> }> | undefined,
): Promise<readonly File[]> {
  if (handle === undefined) throw traceRefused(name, 'this browser cannot read a directory; drop its files');
  const entries = await Array.fromAsync((await handle).values());
  const traces = entries.filter((entry) => entry.kind === 'file' && isTraceName(entry.name));
  if (traces.length === 0) throw traceRefused(name, noTraceFiles);
  const files = await Promise.all(traces.map((entry) => (entry as FileSystemFileHandle).getFile()));
  return files.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
