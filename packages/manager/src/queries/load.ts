/** Measures the load of this node. */
import type { Logger } from '@cluster/core';
import type { Database } from '@cluster/transactions';
import { loadOf } from '../base/database-load.ts';
import type { LoadReport } from '../types.ts';

export class LoadMeter {
  readonly #logger: Logger | undefined;
  readonly #database: Database | null;
  readonly #utilization: () => number;
  #inFlight = 0;

  /** @param utilization recent event loop utilization, 0 … 1. */
  constructor(database: Database | null, utilization: () => number, logger?: Logger) {
    this.#logger = logger;
    this.#database = database;
    this.#utilization = utilization;
  }

  /** Counts an operation while it is in flight. */
  async count<T>(operation: () => Promise<T>): Promise<T> {
    this.#inFlight++;
    try {
      return await operation();
    } finally {
      this.#inFlight--;
    }
  }

  report(): LoadReport {
    const own = loadOf(this.#database, this.#logger);
    return {
      // For a database that does not report its queue, all pending operations may be in it.
      queueDepth: isCount(own?.queueDepth) ? own.queueDepth : this.#inFlight,
      inFlight: this.#inFlight,
      utilization: Math.max(shareOf(this.#utilization()), shareOf(own?.utilization)),
    };
  }
}

const isCount = (value: number | undefined): value is number =>
  value !== undefined && value >= 0 && Number.isFinite(value);
/** Invalid values count as no load. */
const shareOf = (value: number | undefined): number => (isCount(value) ? Math.min(1, value) : 0);
