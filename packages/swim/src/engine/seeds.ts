/** Resolves seeds to addresses: for a join, and again when the core searches for them. */
import type { Address, ClusterError } from '@cluster/core';
import { runTask, type Task, wait } from '@cluster/core/support';
import type { SeedFailure } from '../core/effects.ts';
import { sameAddress } from '../core/messages.ts';
import { seedFailureCode } from '../errors.ts';
import type { SwimPorts } from '../ports.ts';
import { hostBytes } from '../wire/addresses.ts';
import type { AdmissionFilter } from './admission-filter.ts';
import type { EngineContext } from './engine-context.ts';

export interface ResolvedSeeds {
  readonly addresses: readonly Address[];
  readonly failures: readonly SeedFailure[];
}

/** The seeds of past joins, with their host names unresolved. */
export class GivenSeeds {
  /** The seeds of the last successful join. */
  last: readonly Address[] = [];
  readonly #context: EngineContext;
  readonly #isOther: (address: Address) => boolean;
  #names: readonly Address[] = [];
  #nextLookupMs = -Infinity;

  constructor(context: EngineContext, isOther: (address: Address) => boolean) {
    this.#context = context;
    this.#isOther = isOther;
  }

  add(seeds: readonly Address[]): void {
    const isNewName = (seed: Address): boolean =>
      hostBytes(seed.host) === undefined && !this.#names.some((name) => sameAddress(name, seed));
    this.#names = [...seeds.filter(isNewName), ...this.#names].slice(0, this.#context.config.seedsMax);
  }

  resolveLast(): void {
    this.#resolve(this.last, 'SEEDS_RESOLVED');
  }

  /** Runs one lookup at a time, and at most two per `rejoinPeriodMs`, however many seeds are absent. */
  resolveNames(): void {
    const { config, ports } = this.#context;
    if (this.#names.length === 0 || ports.clock.nowMs() < this.#nextLookupMs) return;
    this.#nextLookupMs = Infinity;
    this.#resolve(this.#names, 'SEED_NAMES_RESOLVED', () => {
      this.#nextLookupMs = ports.clock.nowMs() + config.rejoinPeriodMs / 2;
    });
  }

  #resolve(
    given: readonly Address[],
    type: 'SEEDS_RESOLVED' | 'SEED_NAMES_RESOLVED',
    done?: () => void,
  ): void {
    const { admissionFilter, config, dispatch, ports } = this.#context;
    runTask(resolveSeeds(given, ports.resolver, admissionFilter), (resolved) => {
      done?.();
      const seeds = resolved.ok ? resolved.value.addresses.filter(this.#isOther) : [];
      if (seeds.length > 0) dispatch({ type, seeds: seeds.slice(0, config.seedsMax) });
    });
  }
}

/** Resolves each host name to all its addresses. A name that cannot be resolved fails only that seed. */
export function* resolveSeeds(
  seeds: readonly Address[],
  resolver: SwimPorts['resolver'],
  admissionFilter: AdmissionFilter,
): Task<ResolvedSeeds> {
  const addresses: Address[] = [];
  const failures: SeedFailure[] = [];
  for (const seed of seeds) {
    try {
      for (const host of yield* resolve(seed.host, resolver)) {
        const address = { host, port: seed.port };
        if (admissionFilter.allows(address)) addresses.push(address);
        else
          failures.push({
            seed: address,
            code: seedFailureCode.network,
            reason: 'it is outside allowedNetworks',
          });
      }
    } catch (error) {
      failures.push({ seed, code: (error as ClusterError).code, reason: (error as ClusterError).message });
    }
  }
  return { addresses, failures };
}

function* resolve(host: string, resolver: SwimPorts['resolver']): Task<readonly string[]> {
  if (resolver === undefined || hostBytes(host) !== undefined) return [host];
  return yield* wait<readonly string[]>((done) => resolver.resolve(host, done));
}
