/**
 * Filters the messages of peers before they reach the core. It refuses addresses outside the allowed networks in every message that
 * carries one, and the application may veto members and merges.
 *
 * The filter is not part of the core, because the results of the application's hooks cannot be replayed. The core's recorded inputs
 * contain only what has passed the filter.
 */
import type { Address } from '@cluster/core';
import type { SwimConfig } from '../config.ts';
import type { Message, PeerRecord, PushPull, RejectReason } from '../core/messages.ts';
import type { Admission, Candidate } from '../ports.ts';
import { decodeTags } from '../wire/meta.ts';
import { isWithin, type Network, parseNetwork } from '../wire/networks.ts';
import type { DecodedPacket } from '../wire/packet.ts';

export interface FilteredExchange {
  /** Null when the application vetoed the whole exchange. */
  readonly passed: PushPull | null;
  /** One reason for each record that was removed. */
  readonly rejected: readonly RejectReason[];
}

type ClaimedMember = Pick<PeerRecord, 'address' | 'meta'> & { readonly name: string };

export class AdmissionFilter {
  readonly #name: string;
  /** Null when every address is allowed. */
  readonly #networks: readonly Network[] | null;
  readonly #admission: Admission | undefined;

  constructor({ name, allowedNetworks }: SwimConfig, admission: Admission | undefined) {
    this.#name = name;
    this.#networks = allowedNetworks?.flatMap((text) => parseNetwork(text) ?? []) ?? null;
    this.#admission = admission;
  }

  allows({ host }: Address): boolean {
    return this.#networks === null || isWithin(host, this.#networks);
  }

  filterPacket(packet: DecodedPacket): DecodedPacket {
    if (this.#isOpen) return packet;
    const rejected = [...packet.rejected];
    const messages = packet.messages.filter((message) => {
      const reason = this.#refusal(message);
      if (reason !== null) rejected.push(reason);
      return reason === null;
    });
    return { messages, rejected };
  }

  filterExchange(content: PushPull, from: Address): FilteredExchange {
    if (this.#isOpen) return { passed: content, rejected: [] };
    const rejected: RejectReason[] = [];
    const members = content.members.filter((record) => {
      const reason = record.state === 'alive' ? this.#refusalOf(record) : null;
      if (reason !== null) rejected.push(reason);
      return reason === null;
    });
    return {
      passed: this.#admitsMerge(members, from, content.join) ? { ...content, members } : null,
      rejected,
    };
  }

  get #isOpen(): boolean {
    return this.#networks === null && this.#admission === undefined;
  }

  #refusal(message: Message): RejectReason | null {
    switch (message.type) {
      case 'alive':
        return this.#refusalOf({ ...message, name: message.node });
      case 'ping':
        return this.#allAllowed(message.source?.address) ? null : 'network';
      case 'indirectPing':
        return this.#allAllowed(message.target, message.source?.address) ? null : 'network';
      case 'ack':
      case 'nack':
      case 'suspect':
      case 'dead':
      case 'user':
        // These messages carry no address.
        return null;
    }
  }

  #allAllowed(...addresses: readonly (Address | undefined)[]): boolean {
    return addresses.every((address) => address === undefined || this.allows(address));
  }

  #refusalOf(claimed: ClaimedMember): RejectReason | null {
    if (!this.allows(claimed.address)) return 'network';
    if (claimed.name === this.#name) return null;
    return (this.#admission?.admits?.(candidateOf(claimed)) ?? true) ? null : 'vetoed';
  }

  #admitsMerge(members: readonly PeerRecord[], from: Address, join: boolean): boolean {
    const candidates = members.filter(({ state }) => state === 'alive').map(candidateOf);
    return this.#admission?.admitsMerge?.(candidates, { from, join }) ?? true;
  }
}

const candidateOf = ({ name, address, meta }: ClaimedMember): Candidate => ({
  name,
  address,
  tags: decodeTags(meta),
});
