/** Reports each change of role, leader and this node's storage once. */
import type { Shared } from './state.ts';
import type { RaftOut } from './inputs-and-effects.ts';
import type { Role } from './types.ts';

export interface Announced {
  readonly role: Role;
  readonly leaderId: string | null;
  /** The term in which that leader leads. */
  readonly term: number;
  readonly hasLostStorage: boolean;
}

export class Announcements {
  readonly #shared: Shared;
  #announced: Announced = { role: 'follower', leaderId: null, term: 0, hasLostStorage: false };

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  /** @returns whether a new leader is known. */
  tell(out: RaftOut): boolean {
    const { role, leaderId, term, identity, config } = this.#shared;
    const { hasLostStorage } = identity;
    const before = this.#announced;
    if (hasLostStorage !== before.hasLostStorage) {
      this.#announced = { ...before, hasLostStorage };
      out.emit({ type: hasLostStorage ? 'storageReplaced' : 'storageTakenIn', nodeId: config.nodeId });
    }
    const isSameLeader = leaderId === before.leaderId && (leaderId === null || term === before.term);
    if (role === before.role && isSameLeader) return false;
    this.#announced = { role, leaderId, term, hasLostStorage };
    if (role !== before.role) out.emit({ type: 'roleChanged', role, term });
    if (isSameLeader) return false;
    out.emit({ type: 'leaderChanged', leaderId, term });
    return leaderId !== null;
  }

  checkpoint(): Announced {
    return this.#announced;
  }

  restore(announced: Announced): void {
    this.#announced = announced;
  }
}
