/**
 * Removes a node that will not return from every member list. Otherwise it would stay listed as dead for a day, and
 * block rolling restarts.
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
  /** The other nodes that are alive. */
  readonly others: () => readonly string[];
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

  /**
   * A node that knows the member to be alive keeps it. One that cannot be reached, or runs a release before 0.3, forgets it after a day.
   */
  async forget(nodeId: string): Promise<void> {
    await Promise.allSettled(this.#parts.others().map((to) => this.#forgetAt(to, nodeId)));
    this.#forgetHere(nodeId);
  }

  /** A voter that was replaced automatically is welcome back as a spare. One that is removed while it runs stays listed until it stops. */
  async drop(nodeId: string, from: 'members' | 'seeds'): Promise<void> {
    const { messenger, others } = this.#parts;
    const dropAt = async (to: string): Promise<void> => {
      const reply = await tryControl(messenger, to, controlMessages.dropMember, { nodeId, from }, call);
      // A node before 0.5 redials no seeds.
      if (reply.type === 'unsupported' && from === 'members') await this.#forgetAt(to, nodeId);
    };
    await Promise.allSettled(others().map(dropAt));
    this.#dropHere(nodeId, from);
  }

  onForgotten(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener);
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
