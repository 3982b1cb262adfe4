/**
 * Removes a node that will not return from every member list. Otherwise it would stay listed as dead for a day, and
 * block rolling restarts.
 */
import type { MembershipComponent } from './ports.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import { handleControl, requestControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';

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
    handleControl(parts.messenger, controlMessages.forgetMember, ({ forget }) => this.#forgetHere(forget));
  }

  /** A node that knows the member to be alive keeps it. One that cannot be reached, or runs an older release, forgets it after a day. */
  async forget(nodeId: string): Promise<void> {
    const { messenger, others } = this.#parts;
    const request = { forget: nodeId };
    await Promise.allSettled(
      others().map((to) =>
        requestControl(messenger, to, controlMessages.forgetMember, request, { timeoutMs }),
      ),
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
