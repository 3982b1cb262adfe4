/** Resolves the seeds of a join to addresses. */
import { type Address, type ClusterError, type Task, wait } from '@cluster/core';
import type { SeedFailure } from '../core/effects.ts';
import { seedFailureCode } from '../errors.ts';
import type { SwimPorts } from '../ports.ts';
import { hostBytes } from '../wire/addresses.ts';
import type { AdmissionFilter } from './admission-filter.ts';

export interface ResolvedSeeds {
  readonly addresses: readonly Address[];
  readonly failures: readonly SeedFailure[];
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
