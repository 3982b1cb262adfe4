/**
 * Removes a node that will not return from every member list. Otherwise it would stay listed as dead for a day, and
 * block rolling restarts.
 */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';
import type { MembershipComponent } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { controlTypeIds } from '../messaging/messages.ts';

const schema = z.strictObject({ forget: z.string().min(1).max(128) });
const accepted = { expected: 'request to forget a node', bytesMax: 1024 };
const timeoutMs = 2000;

export interface RemovedMembersParts {
  readonly membership: Pick<MembershipComponent, 'forget'>;
  readonly messenger: Pick<MessengerComponent, 'handle' | 'request'>;
  /** The other nodes that are alive. */
  readonly others: () => readonly string[];
}

export class RemovedMembers {
  readonly #parts: RemovedMembersParts;
  readonly #listeners: ((nodeId: string) => void)[] = [];

  constructor(parts: RemovedMembersParts) {
    this.#parts = parts;
    parts.messenger.handle(controlTypeIds.forgetMember, ['node'], async (bytes) => {
      this.#forgetHere(decodeJson(schema, bytes, accepted).forget);
      return new Uint8Array(0);
    });
  }

  /** A node that knows the member to be alive keeps it. One that cannot be reached, or runs an older release, forgets it after a day. */
  async forget(nodeId: string): Promise<void> {
    const { messenger, others } = this.#parts;
    const question = encodeJson({ forget: nodeId });
    await Promise.allSettled(
      others().map((to) => messenger.request(to, controlTypeIds.forgetMember, question, { timeoutMs })),
    );
    this.#forgetHere(nodeId);
  }

  onForgotten(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener);
  }

  #forgetHere(nodeId: string): void {
    this.#parts.membership.forget?.(nodeId);
    for (const listener of this.#listeners) listener(nodeId);
  }
}
