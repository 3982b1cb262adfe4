/**
 * Reads applied commands from the log, in order, for change data capture.
 *
 * A committed command is not always applied: a command that was proposed twice is a duplicate the second time, and a
 * command of a closed session is refused. The core remembers these commands since it started. For commands that were
 * applied before the start, a duplicate is recognised by an earlier entry with the same session and sequence.
 */
import { ClusterError } from '@cluster/core';
import { plainCopyOf } from './bytes.ts';
import { changesGone, entryEvicted } from './errors.ts';
import type { RaftCore } from './core/raft-core.ts';
import type { AppliedEntry, Entry } from './core/types.ts';

/** A page of applied commands, and the index of the next page. */
export interface AppliedCommands {
  readonly commands: readonly AppliedEntry[];
  /** The index to pass to the next call. */
  readonly nextIndex: number;
}

type Source = Pick<RaftCore, 'configuration' | 'log' | 'appliedIndex' | 'recoveredIndex' | 'wasSkipped'>;

type ReadEvicted = (from: number, to: number) => Promise<readonly Entry[]>;

/** The search for duplicates reads this much at a time. */
const scanBytes = 1024 * 1024;

export class AppliedLog {
  readonly #core: Source;
  readonly #groupId: number;
  readonly #readEvicted: ReadEvicted;
  /** Duplicates among the commands that were applied before this process started; null until such commands are read. */
  #duplicates: ReadonlySet<number> | null = null;
  /** The search for them in a log with evicted commands, while it is in flight. */
  #scan: Promise<void> | null = null;

  constructor(core: Source, groupId: number, readEvicted: ReadEvicted) {
    this.#core = core;
    this.#groupId = groupId;
    this.#readEvicted = readEvicted;
  }

  /**
   * @param bytesMax limit for all commands together. A larger command is returned alone.
   * @throws ClusterError `RAFT_CHANGES_GONE` if the log begins after `fromIndex`, `RAFT_ENTRY_EVICTED`
   */
  read(fromIndex: number, bytesMax: number): AppliedCommands {
    this.#checkRetained(fromIndex);
    return this.#page(this.#inMemory(fromIndex, this.#core.appliedIndex), fromIndex, bytesMax);
  }

  /** As `read`, also for evicted commands. A page is empty only if no later command has been applied. */
  async readBack(fromIndex: number, bytesMax: number): Promise<AppliedCommands> {
    const { log } = this.#core;
    for (let from = fromIndex; ;) {
      this.#checkRetained(from);
      if (this.#duplicates === null && from <= this.#core.recoveredIndex) {
        await (this.#scan ??= this.#scanForDuplicates().finally(() => (this.#scan = null)));
        continue;
      }
      const last = Math.min(log.evictedIndex, this.#core.appliedIndex);
      if (from > last) return this.read(from, bytesMax);
      const entries = await this.#readEvicted(from, log.endOfSlice(from, last, bytesMax));
      // A snapshot may have been installed meanwhile, which changes `recoveredIndex`.
      this.#checkRetained(from);
      if (this.#duplicates === null && from <= this.#core.recoveredIndex) continue;
      const page = this.#page(entries, from, bytesMax);
      if (page.commands.length > 0) return page;
      from = page.nextIndex;
    }
  }

  /** The applied entries of every kind, as they are stored: at least the first one, and further ones up to `bytesMax`. */
  async entries(from: number, to: number, bytesMax: number): Promise<readonly Entry[]> {
    this.#checkRetained(from);
    const { log, appliedIndex } = this.#core;
    const last = log.endOfSlice(from, Math.min(to, appliedIndex), bytesMax);
    if (from > log.evictedIndex) return [...this.#inMemory(from, last)];
    return this.#readEvicted(from, Math.min(last, log.evictedIndex));
  }

  #checkRetained(index: number): void {
    const { firstIndex } = this.#core.log;
    if (index < firstIndex) throw changesGone(this.#groupId, index, firstIndex);
  }

  *#inMemory(from: number, to: number): Generator<Entry> {
    for (let index = from; index <= to; index++) {
      const entry = this.#core.log.entryAt(index);
      if (entry === undefined) throw entryEvicted(this.#groupId, index);
      yield entry;
    }
  }

  #page(entries: Iterable<Entry>, fromIndex: number, bytesMax: number): AppliedCommands {
    const commands: AppliedEntry[] = [];
    let [nextIndex, bytes] = [fromIndex, 0];
    for (const { index, term, kind, session, command } of entries) {
      if (kind === 'command' && !this.#isSkipped(index)) {
        bytes += command.length;
        if (commands.length > 0 && bytes > bytesMax) break;
        commands.push({ index, term, session, command: plainCopyOf(command) });
      }
      nextIndex = index + 1;
    }
    return { commands, nextIndex };
  }

  #isSkipped(index: number): boolean {
    const { log, recoveredIndex } = this.#core;
    if (index > recoveredIndex) return this.#core.wasSkipped(index);
    this.#duplicates ??= new DuplicateFinder().add(this.#inMemory(log.firstIndex, recoveredIndex)).found;
    return this.#duplicates.has(index);
  }

  async #scanForDuplicates(): Promise<void> {
    const { log } = this.#core;
    const finder = new DuplicateFinder();
    for (let from = log.firstIndex; from <= this.#core.recoveredIndex;) {
      const to = log.endOfSlice(from, this.#core.recoveredIndex, scanBytes);
      try {
        finder.add(from <= log.evictedIndex ? await this.#readEvicted(from, to) : this.#inMemory(from, to));
        from = Math.max(to + 1, log.firstIndex);
      } catch (error) {
        if (!ClusterError.is(error) || error.code !== 'RAFT_CHANGES_GONE') throw error;
        from = log.firstIndex;
      }
    }
    this.#duplicates = finder.found;
  }
}

/** Finds the entries whose session and sequence an earlier entry has. */
class DuplicateFinder {
  readonly found = new Set<number>();
  readonly #marks = new Set<string>();

  add(entries: Iterable<Entry>): this {
    for (const { index, session } of entries) {
      if (session === null) continue;
      const mark = `${session.clientId} ${session.sequence}`;
      if (this.#marks.has(mark)) this.found.add(index);
      this.#marks.add(mark);
    }
    return this;
  }
}
