/**
 * Lets writes travel together. Those that begin in the same turn of the event loop share an entry. While several entries of this node are under way,
 * further writes wait, and share the next one. So a lone write is not delayed, and many cost little more than one.
 *
 * An entry has one exactly-once mark, and is repeated as it is until its result comes. Each write keeps its own result and deadline.
 */
import { type Clock, type ClusterError, notBegun } from '@cluster/core';
import type { WriteSharing } from '@cluster/transactions';
import type { Committed } from '../components.ts';
import { Deadline } from '../deadline.ts';
import { asClusterError } from '../errors.ts';

export interface SharedEntriesOptions {
  readonly clock: Clock;
  readonly sharing: WriteSharing;
  /** Puts a command into the log, exactly once. */
  readonly propose: (command: Uint8Array, deadline: Deadline) => Promise<Committed>;
}

/** With more entries under way, a slow disk would get no larger ones. */
const entriesMax = 4;
const writesMax = 128;
const bytesMax = 256 * 1024;
/** Each result lets its caller go on, mostly with the next write. Timers and messages must not wait for hundreds of them. */
const resultsPerTurn = 32;

interface Waiting {
  readonly command: Uint8Array;
  readonly deadline: Deadline;
  readonly resolve: (committed: Committed) => void;
  readonly reject: (error: ClusterError) => void;
  /** Stops watching its deadline. */
  readonly stopWaiting: () => void;
}

export class SharedEntries {
  readonly #options: SharedEntriesOptions;
  readonly #waiting = new Set<Waiting>();
  #underWay = 0;
  /** Results that wait for their turn of the event loop. */
  readonly #results: (() => void)[] = [];
  #isNextTurnDue = false;

  constructor(options: SharedEntriesOptions) {
    this.#options = options;
  }

  propose(command: Uint8Array, deadline: Deadline): Promise<Committed> {
    const { propose, sharing } = this.#options;
    if (!sharing.mayShare(command) || deadline.signal?.aborted === true) return propose(command, deadline);
    return new Promise((resolve, reject) => {
      const stopWaiting = deadline.onEnd(() => this.#giveUp(write));
      const write: Waiting = { command, deadline, resolve, reject, stopWaiting };
      this.#waiting.add(write);
      // What else this turn brings comes along: the writes of an entry end together, and so do their next ones begin.
      if (this.#waiting.size === 1) void Promise.resolve().then(() => this.#send());
    });
  }

  /** The time of a write is up, or its caller has gone. */
  #giveUp(write: Waiting): void {
    write.stopWaiting();
    const deadline = this.#waiting.delete(write) ? write.deadline.with(notBegun) : write.deadline;
    write.reject(deadline.error('MANAGER_QUERY_TIMEOUT'));
  }

  /** Sends what waits once the entry has its result, or has failed. */
  async #track<T>(entry: Promise<T>): Promise<T> {
    this.#underWay++;
    try {
      return await entry;
    } finally {
      this.#underWay--;
      this.#send();
    }
  }

  #send(): void {
    while (this.#underWay < entriesMax && this.#waiting.size > 0) {
      const writes: Waiting[] = [];
      let bytes = 0;
      for (const write of this.#waiting) {
        bytes += write.command.length;
        if (writes.length === writesMax || (writes.length > 0 && bytes > bytesMax)) break;
        writes.push(write);
        this.#waiting.delete(write);
      }
      void this.#track(this.#carry(writes));
    }
  }

  #giveResults(): void {
    const given = this.#results.splice(0, resultsPerTurn);
    for (const give of given) give();
    this.#isNextTurnDue = given.length === resultsPerTurn;
    if (this.#isNextTurnDue) this.#options.clock.setTimer(0, () => this.#giveResults());
  }

  /** Never rejects: each write has its own outcome. */
  async #carry(writes: readonly Waiting[]): Promise<void> {
    const { clock, propose, sharing } = this.#options;
    const [first] = writes as readonly [Waiting];
    try {
      if (writes.length === 1) {
        // Its entry ends with its deadline, and that error tells more, e.g. that no leader took it.
        first.stopWaiting();
        return first.resolve(await propose(first.command, first.deadline));
      }
      const latest = new Deadline(
        clock,
        Math.max(...writes.map(({ deadline }) => deadline.leftMs)),
        undefined,
      );
      const { index, term, result } = await propose(
        sharing.join(writes.map(({ command }) => command)),
        latest,
      );
      const results = sharing.split(result);
      for (const [at, write] of writes.entries()) {
        write.stopWaiting();
        this.#results.push(() => write.resolve({ index, term, result: results[at] ?? new Uint8Array(0) }));
      }
      if (!this.#isNextTurnDue) this.#giveResults();
    } catch (error) {
      const failure = asClusterError(error);
      // Each of them may be small enough.
      if (failure.code === 'RAFT_COMMAND_TOO_LARGE' && writes.length > 1)
        await Promise.all(writes.map((write) => this.#carry([write])));
      else
        for (const write of writes) {
          write.stopWaiting();
          write.reject(failure);
        }
    }
  }
}
