/** Converts the block counts of `statfs` to bytes. */

export interface FileSystemStats {
  readonly blocks: number;
  readonly bavail: number;
  readonly bsize: number;
  /** Only newer releases of Node report it. */
  readonly frsize?: number;
}

/**
 * Null for a file system that reports no size, such as a tmpfs without a limit. Blocks are counted in units of `frsize`. `bsize` is the
 * preferred transfer size, which on virtiofs is 256 times as large.
 */
export function diskSpaceOf({
  bavail,
  blocks,
  bsize,
  frsize,
}: FileSystemStats): { readonly freeBytes: number; readonly sizeBytes: number } | null {
  const blockBytes = frsize || bsize;
  return blocks === 0 ? null : { freeBytes: bavail * blockBytes, sizeBytes: blocks * blockBytes };
}
