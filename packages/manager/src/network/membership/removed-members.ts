/**
 * Drops a node from member lists by its name, once and at the nodes that can be reached. That suffices for a voter that was replaced
 * automatically. An operator's removal is a tombstone instead (`removals/`), and comes here only for nodes that do not know its storage.
 */
import type { MembershipPort } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { tryControl } from '../messaging/peer-support.ts';

const call = { timeoutMs: 2000 };

export interface RemovedMembersParts {
  readonly membership: Pick<MembershipPort, 'forget'>;
  readonly messenger: Pick<MessengerComponent, 'handle' | 'request'>;
  readonly nodeId: string;
}

export class RemovedMembers {
  readonly #parts: RemovedMembersParts;
  readonly #listeners: ((nodeId: string) => void)[] = [];

  constructor(parts: RemovedMembersParts) {
    this.#parts = parts;
    handleControl(parts.messenger, controlMessages.forgetMember, ({ forget }) => this.#forgetHere(forget));
    handleControl(parts.messenger, controlMessages.dropMember, ({ nodeId, from }) =>
      this.#dropHere(nodeId, from),
    );
  }

  /** A node that knows the member to be alive keeps it. @param at may include this node. */
  async forget(nodeId: string, at: readonly string[]): Promise<void> {
    await Promise.allSettled(this.#othersIn(at).map((to) => this.#forgetAt(to, nodeId)));
    if (at.includes(this.#parts.nodeId)) this.#forgetHere(nodeId);
  }

  /** A voter that was replaced automatically is welcome back as a spare. One that is removed while it runs stays listed until it stops. */
  async drop(nodeId: string, from: 'members' | 'seeds', at: readonly string[]): Promise<void> {
    const dropAt = (to: string): Promise<unknown> =>
      tryControl(this.#parts.messenger, to, controlMessages.dropMember, { nodeId, from }, call);
    await Promise.allSettled(this.#othersIn(at).map(dropAt));
    if (at.includes(this.#parts.nodeId)) this.#dropHere(nodeId, from);
  }

  onForgotten(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener);
  }

  #othersIn(nodeIds: readonly string[]): readonly string[] {
    return nodeIds.filter((id) => id !== this.#parts.nodeId);
  }

  #forgetAt(to: string, forget: string): Promise<unknown> {
    return tryControl(this.#parts.messenger, to, controlMessages.forgetMember, { forget }, call);
  }

  #dropHere(nodeId: string, from: 'members' | 'seeds'): void {
    if (from === 'members') this.#forgetHere(nodeId, true);
    else this.#parts.membership.forget(nodeId);
  }

  #forgetHere(nodeId: string, redial = false): void {
    this.#parts.membership.forget(nodeId, { redial });
    for (const listener of this.#listeners) listener(nodeId);
  }
}
