/** The resident memory of a process that measures itself; it needs `--expose-gc`. */
export async function settledBytes(): Promise<number> {
  for (let i = 0; i < 3; i++) {
    globalThis.gc?.();
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return process.memoryUsage.rss();
}

const kept: unknown[] = [];

/**
 * Keeps some 40 MB of objects. V8 lets a heap grow far while its last ten collections have seen it grow. So a dozen follow, as they have in
 * a process that has run for a while. It needs `--expose-gc`.
 */
export async function fillHeap(): Promise<void> {
  kept.push(Array.from({ length: 600_000 }, (_, id) => ({ id, name: `k${id}` })));
  for (let i = 0; i < 4; i++) await settledBytes();
}
