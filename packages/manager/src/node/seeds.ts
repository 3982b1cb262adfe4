/** Resolves the entries of `join`. Host names are kept, since SWIM tries all addresses of a name. */
import type { SrvRecord } from 'node:dns';
import dns from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { describeError } from '@cluster/core/support';
import { managerError } from '../base/errors.ts';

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
  const resolvConf = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
  let cause: unknown;
  for (const candidate of searchList(name, resolvConf, process.env)) {
    // An imported function would keep querying the servers from before the program's `setServers()`.
    const records = await dns.resolveSrv(candidate).catch((error: unknown) => {
      if (candidate === name) cause = error;
    });
    if (records === undefined) continue;
    const addresses = records.filter(namesService).map(({ name: host, port }) => `${host}:${port}`);
    if (addresses.length > 0) return addresses;
    // The name exists, so the search ends: the next domain could belong to another cluster.
    cause = new Error(`every record of ${candidate} has port 0 or the target "."`);
    break;
  }
  throw managerError(
    'MANAGER_JOIN_FAILED',
    `The DNS SRV lookup of ${name} failed: ${describeError(cause)}.`,
    {
      cause,
      retry: 'safe',
    },
  );
}

/** Port 0 and the target "." (RFC 2782), which Node reports as empty, mean that there is no service. */
const namesService = ({ name, port }: SrvRecord): boolean => port !== 0 && name !== '' && name !== '.';

/** The names that the system's resolver tries, in order: see resolv.conf(5). Node applies the search domains only to host lookups. */
export function searchList(name: string, resolvConf: string, env: NodeJS.ProcessEnv): readonly string[] {
  if (name.endsWith('.')) return [name];
  const valuesOf = (keyword: RegExp): string[] =>
    Array.from(resolvConf.matchAll(keyword), ([, value = '']) => value);
  const domains = env['LOCALDOMAIN'] ?? valuesOf(/^(?:search|domain)[ \t]+([^#;\n]*)/gm).at(-1) ?? '';
  const options = [...valuesOf(/^options[ \t]+([^#;\n]*)/gm), env['RES_OPTIONS'] ?? ''].join(' ');
  const ndots = Number(options.match(/(?<=\bndots:)\d+/g)?.at(-1) ?? 1);
  const searched = domains
    .split(/\s+/)
    .filter((domain) => domain !== '' && domain !== '.')
    .map((domain) => `${name}.${domain}`);
  return name.split('.').length > ndots ? [name, ...searched] : [...searched, name];
}
