import type { markAsUntransferable } from 'node:worker_threads';

/** Loaded when it is needed, because it takes 0.4 MiB. */
let mark: typeof markAsUntransferable | undefined;

/** Marks this memory as untransferable to other threads. An attempt to transfer it then throws. */
export function markShared(memory: ArrayBufferLike): void {
  (mark ??= process.getBuiltinModule('node:worker_threads').markAsUntransferable)(memory);
}

/** A socket read as a plain array. From Node 26.10 on, reads share their memory, so a transfer of one would detach the others. */
export function receivedBytes({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  if (length < buffer.byteLength) markShared(buffer);
  return new Uint8Array(buffer, byteOffset, length);
}
