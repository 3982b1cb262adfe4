/**
 * The file `_cluster.left`: the members that this node has seen leave. After a restart, gossip has neither them nor the members that are
 * still down, but only a voter that has left may be replaced early.
 */
import type { Disk, Logger } from '@cluster/core';
import { decodeJson, describeError, encodeJson } from '@cluster/core/support';
import * as z from 'zod';
import { readStateFile, replaceStateFile, reservedPrefix } from '../../base/state-file.ts';
import type { MembershipPort, MemberView } from '../../network/membership/ports.ts';

const fileName = `${reservedPrefix}left`;
const membersMax = 256;
/** Oldest first. */
const schema = z.object({ members: z.array(z.string()) });

/**
 * The file is only a hint for when to replace a voter that is down. A leave that it lacks means waiting for `replaceAfterMs`. A return
 * that it lacks, because this node or its disk was down, means replacing that voter for the next leave.
 */
export class LeftMembers {
  readonly #disk: Disk;
  readonly #logger: Logger;
  readonly #ids: Set<string>;
  #written = Promise.resolve();
  #isWriteDue = false;
  #isStopped = false;

  private constructor(disk: Disk, logger: Logger, ids: readonly string[]) {
    this.#disk = disk;
    this.#logger = logger;
    this.#ids = new Set(ids);
  }

  static async open(disk: Disk, logger: Logger): Promise<LeftMembers> {
    try {
      const bytes = await readStateFile(disk, fileName);
      const stored = bytes && decodeJson(schema, bytes, { expected: fileName, bytesMax: 1024 * 1024 });
      return new LeftMembers(disk, logger, stored?.members ?? []);
    } catch (error) {
      logger.log('warn', `cannot read ${fileName}, ignoring it`, { error: describeError(error) });
      return new LeftMembers(disk, logger, []);
    }
  }

  /** Records the leaves of the members that may vote, and forgets a member that is back. */
  watch(
    membership: Pick<MembershipPort, 'members' | 'onEvent'>,
    mayVote: (member: MemberView) => boolean,
  ): void {
    const update = (members: readonly MemberView[]): void => {
      for (const member of members)
        if (member.state !== 'Left') this.#forget(member.id);
        else if (mayVote(member)) this.#add(member.id);
    };
    membership.onEvent(({ member }) => update(member === null ? membership.members() : [member]));
    update(membership.members());
  }

  has(nodeId: string): boolean {
    return this.#ids.has(nodeId);
  }

  /** Resolves when the last write has ended. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#written;
  }

  #add(nodeId: string): void {
    if (this.#ids.has(nodeId)) return;
    this.#ids.add(nodeId);
    for (const oldest of [...this.#ids].slice(0, -membersMax)) this.#ids.delete(oldest);
    this.#store();
  }

  #forget(nodeId: string): void {
    if (this.#ids.delete(nodeId)) this.#store();
  }

  /** Changes during a write share the next one. */
  #store(): void {
    if (this.#isWriteDue || this.#isStopped) return;
    this.#isWriteDue = true;
    this.#written = this.#written
      .then(() => {
        this.#isWriteDue = false;
        return replaceStateFile(this.#disk, fileName, encodeJson({ members: [...this.#ids] }));
      })
      .catch((error: unknown) =>
        this.#logger.log('debug', `cannot write ${fileName}`, { error: describeError(error) }),
      );
  }
}
