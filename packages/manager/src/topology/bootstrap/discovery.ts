/** Runs `discovery.machine.ts` at a node. */
import { type ClusterError, Driver, MachineCore, type MachineEffect } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { NodeContext } from '../../base/context.ts';
import { asClusterError } from '../../base/errors.ts';
import type { KnownVoters } from '../../network/membership/known-voters.ts';
import type { NodeMembership } from '../../network/membership/node-membership.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';
import {
  type DiscoveryEvent,
  discoveryMachine,
  type SeedProblem,
  type VoterObservation,
} from './discovery.machine.ts';
import type { Bootstrap } from './node-bootstrap.ts';

export interface DiscoveryOptions {
  readonly context: NodeContext;
  readonly membership: MembershipPort;
  readonly members: NodeMembership;
  readonly knownVoters: KnownVoters;
  readonly bootstrap: Pick<Bootstrap, 'seedsAsked' | 'voterContacts'>;
  readonly joinCluster: (seeds: readonly string[]) => Promise<unknown>;
  readonly onBug: (error: unknown) => void;
}

type Effect = MachineEffect<typeof discoveryMachine>;

const nothingToFind: VoterObservation = { voters: 0, votersAlive: 0, hasLivePeer: false, mayUseSeeds: false };

function eventOf({ code, retry }: ClusterError): DiscoveryEvent {
  if (code === 'MANAGER_JOIN_IN_PROGRESS') return { type: 'JOIN_REJECTED' };
  return { type: retry === 'useless' ? 'SEEDS_REFUSED' : 'SEEDS_FAILED' };
}

export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #join: readonly string[];
  readonly #driver: Driver<DiscoveryEvent, Effect>;
  /** Aborts when the node begins to leave or to stop. */
  readonly #closing = new AbortController();
  readonly #stopped = new AbortController();
  /** The last one that the machine has got. */
  #observation = nothingToFind;
  #seedFailure: ClusterError | null = null;
  #seedProblem: string | null = null;
  #voterProblem: string | null = null;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    const { bootstrap, context, onBug } = options;
    const core = new MachineCore(discoveryMachine);
    this.#join = context.config.join ?? [];
    this.#driver = new Driver({
      node: context.nodeId,
      name: 'discovery',
      completions: {
        SEEDS_RESPONDED: [['joinCluster', 'contactSeeds']],
        SEEDS_FAILED: [['joinCluster', 'contactSeeds']],
        SEEDS_REFUSED: [['joinCluster', 'contactSeeds']],
        JOIN_REJECTED: ['joinCluster'],
        CONTACT_ENDED: ['contactVoters'],
        CONTACT_FAILED: ['contactVoters'],
      },
      core,
      clock: context.clock,
      tracer: context.tracer,
      onBug,
      view: () => core.view,
      execute: (effect) => this.#execute(effect),
    });
    bootstrap.voterContacts?.onRefresh(() => this.#votersRefreshed());
  }

  /** What was tried at the `join` addresses, and why it failed; null once another node is known, unless a seed has refused this one. */
  get seedProblem(): string | null {
    return this.#seedProblem;
  }

  /** Why the seeds have refused this node, if a retry would fail in the same way; null otherwise. */
  get refusal(): ClusterError | null {
    return this.#seedFailure?.retry === 'useless' ? this.#seedFailure : null;
  }

  /** `seedProblem`, or else why the search for the lost voters fails. */
  get problem(): string | null {
    return this.#seedProblem ?? this.#voterProblem;
  }

  /** Call it once the node has started. */
  searchSeeds(): void {
    if (this.#join.length > 0) this.#driver.dispatch({ type: 'STARTED' });
  }

  /** The node leaves, stops or has failed. */
  closing(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    if (this.#join.length > 0) this.#driver.dispatch({ type: 'CLOSING' });
  }

  stop(): void {
    this.#driver.stop();
    this.#closing.abort();
    this.#stopped.abort();
  }

  #execute(effect: Effect): void {
    const { bootstrap, context, joinCluster, knownVoters, membership, onBug } = this.#options;
    switch (effect.type) {
      case 'checkMembers':
        return this.#driver.dispatch({
          type: 'MEMBERS_CHECKED',
          knowsOthers: this.#knowsOthers(),
          knowsVoters: knownVoters.all().length > 0,
        });
      case 'joinCluster':
        return void this.#attempt(joinCluster).catch(onBug);
      case 'contactSeeds':
        return void this.#attempt((seeds) => membership.join(seeds, this.#closing.signal)).catch(onBug);
      case 'reportAttempt':
        return bootstrap.seedsAsked(effect.isAlone);
      case 'setSeedProblem':
        this.#seedProblem = effect.problem && this.#describe(effect.problem);
        return;
      case 'logRefusal':
        return context.logger.log('error', this.#seedFailure?.line ?? '');
      case 'observeVoters':
        return this.#driver.dispatch({ type: 'VOTERS_OBSERVED', ...this.#observe() });
      case 'contactVoters':
        return void this.#contactVoters().catch(onBug);
      case 'clearVoterProblem':
        this.#voterProblem = null;
        return;
      case 'markAttempted':
      case 'doubleSeedBackoff':
      case 'doubleVoterBackoff':
      case 'resetVoterBackoff':
      // The machine applies its assignments itself.
    }
  }

  async #attempt(ask: (seeds: readonly string[]) => Promise<unknown>): Promise<void> {
    let error: ClusterError | null = null;
    try {
      await ask(await this.#resolveSeeds());
    } catch (cause) {
      error = asClusterError(cause, 'MANAGER_JOIN_FAILED');
    }
    if (this.#closing.signal.aborted) return;
    this.#seedFailure = error;
    if (error === null) this.#driver.dispatch({ type: 'SEEDS_RESPONDED', knowsOthers: this.#knowsOthers() });
    else this.#driver.dispatchWith(eventOf(error), { error });
  }

  #resolveSeeds(): Promise<readonly string[]> {
    return this.#options.context.seedsOf?.(this.#join) ?? Promise.resolve(this.#join);
  }

  #knowsOthers(): boolean {
    const { members } = this.#options;
    return members.isOpen && members.nodes().filter(({ state }) => state === 'Alive').length > 1;
  }

  #describe(problem: SeedProblem): string {
    const join = this.#join.join(', ');
    if (problem === 'pending') return `no node has answered yet at ${join}`;
    return problem === 'alone'
      ? `only this node answers at ${join}`
      : `${join}: ${this.#seedFailure?.message}`;
  }

  /** Only a change is an input, so that an idle node records no steps. */
  #votersRefreshed(): void {
    const before = this.#observation;
    const observation = this.#observe();
    const fields = Object.keys(observation) as (keyof VoterObservation)[];
    if (fields.some((field) => observation[field] !== before[field]))
      this.#driver.dispatch({ type: 'VOTERS_OBSERVED', ...observation });
  }

  #observe(): VoterObservation {
    const { bootstrap, members } = this.#options;
    // A node that has left forgets its peers, and must not search for them.
    const hasLeft = this.#closing.signal.aborted && !members.isOpen;
    return (this.#observation = (hasLeft ? null : bootstrap.voterContacts?.observe()) ?? nothingToFind);
  }

  async #contactVoters(): Promise<void> {
    const { signal } = this.#stopped;
    let failure: { readonly error: unknown } | undefined;
    try {
      const addresses = await this.#addresses();
      if (addresses.length > 0) await this.#options.membership.join(addresses, signal);
    } catch (error) {
      failure = { error };
    }
    if (signal.aborted) return;
    this.#voterProblem = failure ? describeError(failure.error) : null;
    this.#driver.dispatchWith(
      { type: failure ? 'CONTACT_FAILED' : 'CONTACT_ENDED', ...this.#observe() },
      failure,
    );
  }

  async #addresses(): Promise<readonly string[]> {
    const { bootstrap, members } = this.#options;
    if (!members.isOpen) return [];
    const stored = bootstrap.voterContacts?.missingAddresses() ?? [];
    // The names may be gone from DNS while their nodes are down.
    const seeds = this.#observation.mayUseSeeds ? await this.#resolveSeeds().catch(() => []) : [];
    return [...new Set([...stored, ...seeds])];
  }
}
