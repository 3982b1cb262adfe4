/** Resolves the entries of `join`. Host names are kept, since SWIM tries all addresses of a name. */
import dns from 'node:dns/promises';
import { describeError } from '@cluster/core';
import { managerError } from '../errors.ts';

const service = 'dns+srv:';

export async function seedsOf(join: readonly string[]): Promise<readonly string[]> {
  const found = join.map(async (entry) =>
    entry.startsWith(service) ? recordsOf(entry.slice(service.length)) : [entry.replace(/^dns:/, '')],
  );
  const outcomes = await Promise.allSettled(found);
  const seeds = outcomes.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  // A name that does not resolve yet does not block the other entries.
  if (seeds.length === 0) await Promise.all(found);
  return seeds;
}

async function recordsOf(name: string): Promise<readonly string[]> {
  try {
    // An imported function would keep querying the servers from before the program's `setServers()`.
    return (await dns.resolveSrv(name)).map(({ name: host, port }) => `${host}:${port}`);
  } catch (cause) {
    throw managerError(
      'MANAGER_JOIN_FAILED',
      `The DNS SRV lookup of ${name} failed: ${describeError(cause)}.`,
      {
        cause,
        retry: 'safe',
      },
    );
  }
}
