/**
 * Finds the addresses of nodes: those from gossip, else those of the configuration.
 *
 * An address from gossip may be wrong or forged. That only costs a failed dial, because the transport accepts a peer only by its
 * certificate.
 */
import type { Address } from '@cluster/core';
import type { Place } from '@cluster/transport';
import type { Relay } from '@cluster/transport/support';
import type { IsFar } from '../messaging/ports.ts';
import type { MembershipChange, MemberView } from './ports.ts';
import { splitAddress } from '../../base/config.ts';
import { tagNames } from './node-info.ts';

export class MemberDirectory {
  #configured: Readonly<Record<string, Address>>;
  readonly #prefersConfigured: boolean;
  readonly #learned = new Map<string, Address>();
  readonly #live = new Set<string>();
  /** The cached result of `nodes`. */
  #nodes: readonly string[] | null = null;
  readonly #datacenters = new Map<string, string>();
  /** Nodes that were unreachable at their preferred address, and are dialled at the other one. */
  readonly #atOther = new Set<string>();
  /** Finds a member whose event has not been delivered yet, as just after a join. */
  member: (nodeId: string) => MemberView | undefined = () => undefined;
  /** False hides the address of a node. */
  isDialable: (nodeId: string) => boolean = () => true;
  /** Provides relays to nodes; null: relays are off. */
  relays: {
    to(nodeId: string): Relay | undefined;
    missed(nodeId: string, place: Place): void;
  } | null = null;

  /** @param prefersConfigured true for a client, which may reach the nodes at other addresses than they use among themselves. */
  constructor(configured: Readonly<Record<string, Address>>, prefersConfigured = false) {
    this.#configured = configured;
    this.#prefersConfigured = prefersConfigured;
  }

  /** All nodes with an address, those of the configuration first. */
  get nodes(): readonly string[] {
    return (this.#nodes ??= [...new Set([...Object.keys(this.#configured), ...this.#learned.keys()])]);
  }

  /** The number of members that are alive or suspected. */
  get liveCount(): number {
    return this.#live.size;
  }

  /** Adds a node that was found at a configured address. */
  configure(nodeId: string, address: Address): void {
    this.#configured = { ...this.#configured, [nodeId]: address };
    this.#nodes = null;
    this.#atOther.delete(nodeId);
  }

  /** `''`: not known. */
  readonly datacenterOf = (nodeId: string): string => this.#datacenters.get(nodeId) ?? '';

  lookup(nodeId: string): Place | undefined {
    if (!this.isDialable(nodeId)) return undefined;
    const member = this.#learned.has(nodeId) ? undefined : this.member(nodeId);
    if (member !== undefined) this.learnAll([member]);
    const address = this.#addressOf(nodeId);
    const relay = address === undefined ? undefined : this.relays?.to(nodeId);
    return address === undefined || relay === undefined ? address : { ...address, relay };
  }

  #addressOf(nodeId: string): Address | undefined {
    const learned = this.#learned.get(nodeId);
    const configured = Object.hasOwn(this.#configured, nodeId) ? this.#configured[nodeId] : undefined;
    const takesConfigured = this.#prefersConfigured !== this.#atOther.has(nodeId);
    return takesConfigured ? (configured ?? learned) : (learned ?? configured);
  }

  /** Whether the node is dialled at an address from the configuration, and not at one that another node has announced. */
  isConfigured(nodeId: string): boolean {
    if (!Object.hasOwn(this.#configured, nodeId)) return false;
    const [configured, dialled] = [this.#configured[nodeId], this.#addressOf(nodeId)];
    return configured?.host === dialled?.host && configured?.port === dialled?.port;
  }

  /** To be called when a node was not found at this place. The next dial goes to its other address, if it has one. */
  missed(nodeId: string, place: Place): void {
    this.relays?.missed(nodeId, place);
    const { host, port } = place;
    const tried = this.#addressOf(nodeId);
    if (tried?.host !== host || tried.port !== port) return;
    if (!Object.hasOwn(this.#configured, nodeId) || !this.#learned.has(nodeId)) return;
    if (!this.#atOther.delete(nodeId)) this.#atOther.add(nodeId);
  }

  /** A dead member keeps its address: gossip may be wrong, and a voter must stay reachable. */
  learn({ type, member }: MembershipChange): void {
    if (member === null) return;
    this.#nodes = null;
    this.#live.delete(member.id);
    if (type === 'Reaped') this.#datacenters.delete(member.id);
    if (type === 'Left' || type === 'Reaped') this.#learned.delete(member.id);
    else this.#learnMember(member);
  }

  /** Loads the addresses of all members, after events were missed. */
  learnAll(members: readonly MemberView[]): void {
    for (const member of members)
      if (member.state === 'Left') this.#live.delete(member.id);
      else this.#learnMember(member);
  }

  /**
   * Loads the list of all nodes that one of them sent. A node that is not in the list is forgotten, unless it is configured: then it
   * may only be down.
   */
  learnAddresses(addresses: ReadonlyMap<string, Address>): void {
    this.#nodes = null;
    for (const nodeId of this.#learned.keys()) {
      const isConfigured = Object.hasOwn(this.#configured, nodeId);
      if (!isConfigured && !addresses.has(nodeId)) this.#learned.delete(nodeId);
    }
    for (const [nodeId, address] of addresses) this.#learned.set(nodeId, address);
  }

  #learnMember({ id, state, tags }: MemberView): void {
    if (state === 'Dead') this.#live.delete(id);
    else this.#live.add(id);
    this.#datacenters.set(id, tags[tagNames.datacenter] ?? '');
    const address = splitAddress(tags[tagNames.transport] ?? '');
    if (address === null || address.port === 0) return;
    const known = this.#learned.get(id);
    // The node has moved, so the failure of its old address says nothing about the new one.
    if (known?.host !== address.host || known.port !== address.port) this.#atOther.delete(id);
    this.#learned.set(id, address);
    this.#nodes = null;
  }
}

/** Undefined if this node has no datacenter: then no node is remote. */
export const farFrom = (own: string, datacenterOf: (nodeId: string) => string): IsFar | undefined =>
  own === ''
    ? undefined
    : (nodeId) => {
        const other = datacenterOf(nodeId);
        return other !== own && other !== '';
      };
