/** The resident memory of a process that measures itself; it needs `--expose-gc`. */
export async function settledBytes(): Promise<number> {
  for (let i = 0; i < 3; i++) {
    globalThis.gc?.();
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return process.memoryUsage.rss();
}

const kept: unknown[] = [];

/** Keeps some 40 MB of objects, and collects once, as a process that has run for a while has done. It needs `--expose-gc`. */
export function fillHeap(): void {
  kept.push(Array.from({ length: 600_000 }, (_, id) => ({ id, name: `k${id}` })));
  globalThis.gc?.();
}
