/**
 * Reads applied commands from the log, in order, for change data capture.
 *
 * A committed command is not always applied: a command that was proposed twice is a duplicate the second time, and a
 * command of a closed session is refused. The core remembers these commands since it started. For commands that were
 * applied before the start, a duplicate is recognised by an earlier entry with the same session and sequence.
 */
import { copyOf, plainCopyOf } from './bytes.ts';
import { changesGone } from './errors.ts';
import { hasSoleMember } from './core/configuration.ts';
import type { RaftCore } from './core/raft-core.ts';
import type { AppliedEntry } from './core/types.ts';

/** A page of applied commands, and the index of the next page. */
export interface AppliedCommands {
  readonly commands: readonly AppliedEntry[];
  /** The index to pass to the next call. */
  readonly nextIndex: number;
}

type Source = Pick<RaftCore, 'configuration' | 'log' | 'appliedIndex' | 'recoveredIndex' | 'wasSkipped'>;

export class AppliedLog {
  readonly #core: Source;
  readonly #groupId: number;
  /** Duplicates among the commands that were applied before this process started; null until such commands are read. */
  #duplicates: ReadonlySet<number> | null = null;

  constructor(core: Source, groupId: number) {
    this.#core = core;
    this.#groupId = groupId;
  }

  /**
   * @param bytesMax limit for all commands together. A larger command is returned alone.
   * @throws ClusterError `RAFT_CHANGES_GONE` if the log begins after `fromIndex`.
   */
  read(fromIndex: number, bytesMax: number): AppliedCommands {
    const { log, appliedIndex } = this.#core;
    if (fromIndex < log.firstIndex) throw changesGone(this.#groupId, fromIndex, log.firstIndex);
    const copy = hasSoleMember(this.#core.configuration) ? copyOf : plainCopyOf;
    const commands: AppliedEntry[] = [];
    let [nextIndex, bytes] = [fromIndex, 0];
    for (; nextIndex <= appliedIndex; nextIndex++) {
      const entry = log.entryAt(nextIndex);
      if (entry?.kind !== 'command' || this.#isSkipped(nextIndex)) continue;
      const { index, term, session, command } = entry;
      bytes += command.length;
      if (commands.length > 0 && bytes > bytesMax) break;
      commands.push({ index, term, session, command: copy(command) });
    }
    return { commands, nextIndex };
  }

  #isSkipped(index: number): boolean {
    if (index > this.#core.recoveredIndex) return this.#core.wasSkipped(index);
    this.#duplicates ??= this.#findDuplicates();
    return this.#duplicates.has(index);
  }

  #findDuplicates(): ReadonlySet<number> {
    const { log, recoveredIndex } = this.#core;
    const [marks, duplicates] = [new Set<string>(), new Set<number>()];
    for (let index = log.firstIndex; index <= recoveredIndex; index++) {
      const { session = null } = log.entryAt(index) ?? {};
      if (session === null) continue;
      const mark = `${session.clientId} ${session.sequence}`;
      if (marks.has(mark)) duplicates.add(index);
      marks.add(mark);
    }
    return duplicates;
  }
}
