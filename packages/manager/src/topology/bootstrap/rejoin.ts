/**
 * Keeps searching for the voters while a running node has lost them. Gossip never contacts a member that has left, and a node that has
 * left forgets its peers, so nodes that were stopped gracefully would otherwise stay apart after their restart.
 */
import { describeError, formatAddress, type TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import type { CompleteContext } from '../../base/context.ts';
import type { KnownVoters } from '../../network/membership/known-voters.ts';
import type { NodeMembership } from '../../network/membership/node-membership.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';
import type { BootstrapEngine } from './bootstrap-engine.ts';
import type { LocalLogsComponent } from './ports.ts';
import { isAlive } from './survey.ts';

export interface RejoinOptions {
  readonly context: CompleteContext;
  readonly membership: MembershipPort;
  readonly members: NodeMembership;
  readonly localLogs: LocalLogsComponent;
  readonly knownVoters: KnownVoters;
}

const pauseMinMs = 250;
const pauseMaxMs = 5000;

export class Rejoin {
  readonly #options: RejoinOptions;
  readonly #engine: BootstrapEngine;
  readonly #stopping = new AbortController();
  /** Set from the start of a search until its end, also while an attempt is in flight. */
  #timer: TimerHandle | null = null;
  #problem: string | null = null;
  /** Another node has been known, so the first search at the `join` addresses is over. */
  #hasMetOthers = false;

  constructor(options: RejoinOptions, engine: BootstrapEngine) {
    this.#engine = engine;
    this.#options = options;
  }

  /** Why the last attempt failed; null unless a search is in progress. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Call it when the members or the voters may have changed. */
  refresh(): void {
    this.#hasMetOthers ||= this.#engine.situation.peers.length > 0;
    this.#rememberAddresses();
    if (this.#timer === null) this.#schedule(pauseMinMs);
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  #schedule(pauseMs: number): void {
    const { clock } = this.#options.context;
    const isOver = this.#stopping.signal.aborted || !this.#lacksVoters();
    this.#timer = isOver ? null : clock.setTimer(pauseMs, () => void this.#attempt(pauseMs));
    if (isOver) this.#problem = null;
  }

  async #attempt(pauseMs: number): Promise<void> {
    try {
      const addresses = this.#lacksVoters() ? await this.#seeds() : [];
      if (addresses.length > 0) await this.#options.membership.join(addresses, this.#stopping.signal);
      this.#problem = null;
    } catch (error) {
      this.#problem = describeError(error);
    }
    this.#schedule(backoffMs(pauseMs, 1, pauseMaxMs));
  }

  /** Whether this node has lost sight of a majority of the voters, or of all other nodes although it has `join` addresses. */
  #lacksVoters(): boolean {
    const { context, knownVoters } = this.#options;
    const { peers } = this.#engine.situation;
    const voters = knownVoters.all();
    const alive = voters.filter((id) => id === context.nodeId || isAlive(peers, id));
    if (voters.length > 0 && 2 * alive.length <= voters.length) return true;
    const hasSeeds = (context.config.join ?? []).length > 0;
    return hasSeeds && this.#hasMetOthers && !peers.some(({ state }) => state === 'alive');
  }

  async #seeds(): Promise<readonly string[]> {
    const { config, seedsOf } = this.#options.context;
    if (!this.#options.members.isOpen) return [];
    const { peers } = this.#engine.situation;
    const known = this.#voterAddresses().flatMap(([id, address]) => (isAlive(peers, id) ? [] : address));
    const join = this.#hasMetOthers ? (config.join ?? []) : [];
    // The names may be gone from DNS while their nodes are down.
    const seeds = join.length === 0 || seedsOf === undefined ? join : await seedsOf(join).catch(() => []);
    return [...new Set([...known, ...seeds])];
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
