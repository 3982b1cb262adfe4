/** Compresses the objects of an archive, off the event loop. */
import { promisify } from 'node:util';
import { zstdCompress, zstdDecompress } from 'node:zlib';
import type { ArchiveStore } from '../recovery/archive/store.ts';

const objectBytesMax = 16 * 1024 * 1024;

/** Stores each object as one Zstandard frame. */
export const withCompression = (store: ArchiveStore): ArchiveStore => ({
  put: async (name, bytes, options) => store.put(name, await promisify(zstdCompress)(bytes), options),
  get: async (name, options) => {
    const bytes = await store.get(name, options);
    if (bytes === null) return null;
    const limits = { chunkSize: 256 * 1024, maxOutputLength: objectBytesMax };
    // Anything else is uncompressed or corrupt, which its envelope tells.
    return promisify(zstdDecompress)(bytes, limits).catch(() => bytes);
  },
  list: (prefix, options) => store.list(prefix, options),
  delete: (name, options) => store.delete(name, options),
});
