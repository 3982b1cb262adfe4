/**
 * Applications that hold log positions: write sessions, `minIndex` and change feeds. Each host stores them, so they outlive its processes
 * and every restore.
 */
import type { AppliedEntry } from '@cluster/transactions';
import type { History } from '../history.ts';
import { invariants } from '../invariants.ts';
import { codeOf, nextOf, type Operation } from './operation.ts';
import { append, type Appended, readList } from './sql.ts';

interface WriteSession {
  readonly clientId: number;
  sequence: number;
}

interface Feed {
  /** The last of its own writes that the consumer has seen. */
  readonly after: Appended;
  readonly open?: { readonly process: Operation['process']; readonly changes: AsyncIterator<AppliedEntry> };
}

export class Positions {
  /** The idle sessions of each host. */
  readonly #sessions = new Map<string, WriteSession[]>();
  readonly #openedIn = new Map<number, History>();
  readonly #lastWrites = new Map<string, Appended>();
  readonly #feeds = new Map<string, Feed>();

  /** A write in a session that the application numbers itself. */
  async numbered(operation: Operation): Promise<void> {
    const { deployment, id, prng, process } = operation;
    const idle = this.#sessions.get(process.name) ?? [];
    this.#sessions.set(process.name, idle);
    const session =
      (idle.length < 3 && prng.chance(0.3) ? undefined : idle.shift()) ?? (await this.#open(operation));
    const { clientId } = session;
    const calledMs = deployment.world.nowMs;
    try {
      await append(operation, { session: { clientId, sequence: ++session.sequence } }, prng.between(1, 2));
      idle.push(session);
    } catch (error) {
      if (codeOf(error) !== 'MANAGER_SESSION_EXPIRED') idle.push(session);
      const hasTransactions = deployment.workloads.some(
        (name) => name === 'distributed' || name === 'interactive',
      );
      if (codeOf(error) === 'MANAGER_DATA_HELD' && !hasTransactions && deployment.wasCalmSince(calledMs))
        void deployment.fail(
          invariants.available,
          `${id} found the database locked, although no transaction runs`,
        );
      throw error;
    }
  }

  /** Reads the host's previous write by its index, and then a new write by read-your-writes. */
  async ownWrites(operation: Operation): Promise<void> {
    const { deployment, history, id, process } = operation;
    const expectVisible = async (write: Appended, minIndex: number): Promise<void> => {
      const list = await readList(
        operation,
        write.key,
        minIndex > 0 ? { minIndex } : { consistency: 'read-your-writes' },
      );
      if (write.history === history() && !list.includes(write.element))
        await deployment.fail(
          invariants.ownWritesRead,
          `${id} misses ${write.element} with minIndex ${minIndex}`,
        );
    };
    const previous = this.#lastWrites.get(process.name);
    if (previous !== undefined) await expectVisible(previous, previous.index);
    const write = await append(operation);
    this.#lastWrites.set(process.name, write);
    await expectVisible(write, 0);
  }

  /** Writes a marker, and follows the host's feed up to it. The feed either stays open, or is resumed by `fromIndex`. */
  async changes(operation: Operation): Promise<void> {
    const { api, id, prng, process } = operation;
    const feed = this.#feeds.get(process.name) ?? {
      after: await append({ ...operation, id: `${id}.start` }),
    };
    const { after, open } = feed;
    // Concurrent operations resume from the same position, each with a feed of its own.
    this.#feeds.set(process.name, { after });
    const changes = open?.process === process ? open.changes : api.logEntries({ fromIndex: after.index + 1 });
    const marker = await append(operation).catch((error: unknown) => {
      this.#feeds.set(process.name, { after, open: { process, changes } });
      throw error;
    });
    try {
      const index = await follow(operation, changes, after, marker);
      const staysOpen = prng.chance(0.5);
      this.#feeds.set(process.name, {
        after: { ...marker, index },
        ...(staysOpen && { open: { process, changes } }),
      });
      if (!staysOpen) await changes.return?.();
    } catch (error) {
      if (codeOf(error) === 'MANAGER_LOG_ENTRIES_GONE') this.#feeds.delete(process.name);
      throw error;
    }
  }

  async #open({ api, deployment, history, id }: Operation): Promise<WriteSession> {
    const clientId = await api.openSession();
    const earlier = this.#openedIn.get(clientId);
    if (earlier !== undefined)
      await deployment.fail(
        invariants.positionsUnique,
        `${id} got session ID ${clientId}, which ${earlier === history() ? 'this' : 'an earlier'} cluster has issued before`,
      );
    this.#openedIn.set(clientId, history());
    return { clientId, sequence: 0 };
  }
}

/** Reads a feed up to the marker, and checks that it skips nothing. @returns the index of the marker. */
async function follow(
  operation: Operation,
  changes: AsyncIterator<AppliedEntry>,
  after: Appended,
  marker: Appended,
): Promise<number> {
  const { deployment, id } = operation;
  const fail = (problem: string): Promise<never> =>
    deployment.fail(invariants.feedComplete, `the feed of ${id} after index ${after.index} ${problem}`);
  let [commands, { index }] = ['', after];
  while (!commands.includes(marker.element)) {
    const change = await nextOf(operation, changes);
    if (change.index <= index) await fail(`yields index ${change.index} after ${index}`);
    if (change.index > marker.index && marker.history === operation.history())
      await fail(`skips ${marker.element}`);
    commands += Buffer.from(change.command).toString('latin1');
    ({ index } = change);
  }
  const skipped = marker.history
    .statementsBetween(after.pending, marker.pending)
    .find((element) => !commands.includes(element));
  if (skipped !== undefined) await fail(`skips ${skipped}`);
  if (marker.history.lacks(after.element))
    await fail(`continues, although a restore has undone ${after.element}`);
  return index;
}
