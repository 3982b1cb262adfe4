/** The file `_cluster.apply`: what a node must remember about entries that may have ended its process. */
import type { Disk } from '@cluster/core';
import { decodeJson, encodeJson } from '@cluster/core/support';
import * as z from 'zod';
import { readStateFile, replaceStateFile, reservedPrefix } from '../../base/state-file.ts';

const fileName = `${reservedPrefix}apply`;
const count = z.int().min(0);
/** `log` is null if the replica did not know its log ID yet. */
const entrySchema = z.object({ group: count, index: count, log: z.string().nullable() });
/**
 * - `crashed`: the process has ended while it applied the entry.
 * - `held`: a recovery is about to skip the entry.
 * - `applied`: this replica has applied such an entry. The recovery must know that even after the replica is set aside.
 */
const holdSchema = entrySchema.extend({ reason: z.enum(['crashed', 'held', 'applied']) });
const rangeSchema = z.object({ group: count, first: count, last: count });
/** `retried` is an entry whose hold an operator has released. */
const narrowedSchema = rangeSchema.extend({ retried: count.optional() });
/** A file of 0.9 lacks `overlapping`, `batches` and `narrowed`. */
const stateSchema = z.object({
  /** False after a clean stop. */
  isRunning: z.boolean(),
  /** For each group that has not replayed its Raft log since: the number of unclean restarts. */
  restarts: z.array(z.tuple([count, count])),
  /** The single entries that a death is blamed on. The last one counts. */
  markers: z.array(entrySchema),
  /** The single entries that are being applied beside other marked work, because some of it has outlasted its turn. */
  overlapping: z.array(entrySchema).default([]),
  /** The marked batches that are being applied. */
  batches: z.array(rangeSchema).default([]),
  /** The batches in which a process has ended. Their entries are marked one by one. */
  narrowed: z.array(narrowedSchema).default([]),
  holds: z.array(holdSchema),
});

export type MarkedEntry = z.output<typeof entrySchema>;
export type MarkedBatch = z.output<typeof rangeSchema>;
export type NarrowedBatch = z.output<typeof narrowedSchema>;
export type EntryHold = z.output<typeof holdSchema>;
export type GuardState = z.output<typeof stateSchema>;

export class GuardFile {
  readonly #disk: Disk;
  readonly #current: () => GuardState;
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<void> | null = null;

  constructor(disk: Disk, current: () => GuardState) {
    this.#disk = disk;
    this.#current = current;
  }

  async read(): Promise<GuardState | null> {
    const bytes = await readStateFile(this.#disk, fileName);
    return bytes && decodeJson(stateSchema, bytes, { expected: fileName, bytesMax: 16 * 1024 * 1024 });
  }

  /** Resolves once the current state is durable. Calls during a write share the next one. */
  write(): Promise<void> {
    if (this.#next !== null) return this.#next;
    this.#next = this.#last.then(() => {
      this.#next = null;
      return replaceStateFile(this.#disk, fileName, encodeJson(this.#current()));
    });
    this.#last = this.#next.catch(() => undefined);
    return this.#next;
  }
}
