/** Which voters are alive, and where the others can be contacted. A voter stores these addresses, because it forgets its peers when it leaves. */
import { formatAddress } from '@cluster/core';
import type { NodeContext } from '../../base/context.ts';
import type { KnownVoters } from '../../network/membership/known-voters.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';
import type { BootstrapEngine } from './bootstrap-engine.ts';
import type { VoterObservation } from './discovery.machine.ts';
import type { LocalLogsComponent } from './ports.ts';
import { isAlive } from './survey.ts';

export interface VoterContactsOptions {
  readonly context: NodeContext;
  readonly membership: MembershipPort;
  readonly localLogs: LocalLogsComponent;
  readonly knownVoters: KnownVoters;
}

export class VoterContacts {
  readonly #options: VoterContactsOptions;
  readonly #engine: BootstrapEngine;
  #onRefresh: () => void = () => undefined;
  #hasMetOthers = false;

  constructor(options: VoterContactsOptions, engine: BootstrapEngine) {
    this.#engine = engine;
    this.#options = options;
  }

  /** Call it when the members or the voters may have changed. */
  refresh(): void {
    this.#hasMetOthers ||= this.#engine.situation.peers.length > 0;
    this.#rememberAddresses();
    this.#onRefresh();
  }

  /** Sets the listener that is called after each `refresh`. */
  onRefresh(listener: () => void): void {
    this.#onRefresh = listener;
  }

  observe(): VoterObservation {
    const { context, knownVoters } = this.#options;
    const { peers } = this.#engine.situation;
    const voters = knownVoters.all();
    return {
      voters: voters.length,
      votersAlive: voters.filter((id) => id === context.nodeId || isAlive(peers, id)).length,
      hasLivePeer: peers.some(({ state }) => state === 'alive'),
      mayUseSeeds: this.#hasMetOthers && (context.config.join ?? []).length > 0,
    };
  }

  /** The known addresses of the voters that are not alive. */
  missingAddresses(): readonly string[] {
    const { peers } = this.#engine.situation;
    return this.#voterAddresses().flatMap(([id, address]) => (isAlive(peers, id) ? [] : address));
  }

  /** The gossip addresses of the other voters, as far as they are known. */
  #voterAddresses(): readonly (readonly [nodeId: string, address: string])[] {
    const { context, knownVoters, membership } = this.#options;
    const addresses = new Map(Object.entries(this.#engine.situation.stored.addresses ?? {}));
    const voters = knownVoters.all().filter((id) => id !== context.nodeId);
    for (const { id, address } of voters.flatMap((voter) => membership.member(voter) ?? []))
      addresses.set(id, formatAddress(address));
    return [...addresses].filter(([id]) => voters.includes(id));
  }

  /** A removal that is not in the local Raft log is forgotten at a restart, so the node has to find the voters to learn of it again. */
  #rememberAddresses(): void {
    const { context, localLogs } = this.#options;
    const { standing, voters = [] } = this.#engine.situation.log ?? localLogs.inspect() ?? {};
    const isStoredVoter = standing === 'voter' || voters.includes(context.nodeId);
    const addresses = isStoredVoter ? this.#voterAddresses() : [];
    this.#engine.rememberAddresses(addresses.length === 0 ? undefined : Object.fromEntries(addresses));
  }
}
