import type { Clock, WallClock } from '@cluster/core';
import type { DatabaseFile } from './sqlite/driver.ts';

/** The ports that every thread has; see `ports.ts`. */
export interface WorkerPorts {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly wallClock: WallClock;
  /** The stack of the writer thread beyond `compileStackMb`. Other threads have no reserve. */
  readonly stackReserveBytes?: number;
  /** Opens a connection that may outlive the current call. */
  connect(path: string, options?: { readonly readOnly: boolean }): DatabaseFile;
  /** The memory of the whole process. Absent in simulations. */
  usedMemoryBytes?(): number;
  /** Infinity for a file system that does not report its size. */
  freeBytes(directory: string): number;
}
