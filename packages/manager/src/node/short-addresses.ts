/** Shorthand addresses that other servers accept too: `:7946`, a bare host, an IPv6 address without brackets. */
import { withoutUndefined } from '@cluster/core/support';
import { isIPv4, isIPv6, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isWildcard, splitAddress } from '../base/config.ts';
import { managerError } from '../base/errors.ts';

/** The port of Serf and Consul, which people expect of a gossip address. */
const gossipPort = 7946;
const transportPort = 7947;
const adminPort = 7948;

/** The settings that are addresses, as strings or as `{ host, port }`. */
export interface AddressSettings {
  readonly bind?: unknown;
  readonly advertise?: unknown;
  readonly join?: unknown;
  readonly transport?: unknown;
  readonly admin?: unknown;
}

/**
 * Completes the addresses. A node that binds all interfaces advertises the one that {@link inferAdvertise} selects.
 * @param ownAddresses the addresses at which peers may reach this machine.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` if that address is ambiguous.
 */
export function completeAddresses<Settings extends AddressSettings>(
  settings: Settings,
  ownAddresses: () => readonly string[] = addressesOfThisMachine,
): Settings {
  const { bind: given, advertise, join, transport, admin } = settings;
  const bind = onAllInterfaces(given, gossipPort);
  return {
    ...settings,
    ...withoutUndefined({
      bind,
      advertise: withPort(advertise, gossipPort) ?? inferAdvertise(bind, join, ownAddresses),
      join: Array.isArray(join) ? join.map(seed) : join,
      // It is not exposed to more of the network than gossip is.
      transport: inside(
        transport,
        (address) => withPort(address, transportPort, hostOf(bind)),
        transportPort,
      ),
      admin: inside(admin, (address) => onAllInterfaces(address, adminPort), adminPort),
    }),
  };
}

/** `dns+srv:` finds the port itself. */
const seed = (entry: unknown): unknown => {
  const [, kind = '', address = ''] = /^(dns:|dns\+srv:)?(.*)$/.exec(String(entry)) ?? [];
  return kind === 'dns+srv:' ? entry : `${kind}${String(withPort(address, gossipPort))}`;
};

function inside(section: unknown, bound: (address: unknown) => unknown, port: number): unknown {
  if (typeof section !== 'object' || section === null) return section;
  const { bind, advertise } = section as { readonly bind?: unknown; readonly advertise?: unknown };
  return { ...section, ...withoutUndefined({ bind: bound(bind), advertise: withPort(advertise, port) }) };
}

/** Expands a listen address: `:port` means all IPv4 interfaces, and a bare host gets the default port. */
export const completeAddress = (address: string, defaultPort: number): string =>
  onAllInterfaces(address, defaultPort) as string;

/** `:7946` is that port on all interfaces. */
const onAllInterfaces = (address: unknown, port: number): unknown => withPort(address, port, '0.0.0.0');

/** Also handles `127.0.0.1` and `::1`. A value that is not a string is returned unchanged. */
function withPort(address: unknown, port: number, host?: string): unknown {
  if (typeof address !== 'string') return address;
  if (host !== undefined && /^:\d+$/.test(address))
    return `${host.includes(':') ? `[${host}]` : host}${address}`;
  if (/^\[.*\]$/.test(address) || !address.includes(':')) return `${address}:${port}`;
  // An IPv6 address without brackets has at least two colons; host:port has one.
  return address.split(':').length > 2 && !address.startsWith('[') ? `[${address}]:${port}` : address;
}

const parts = (address: unknown): { readonly host?: string; readonly port?: number } =>
  (typeof address === 'string' ? splitAddress(address) : (address as object | null | undefined)) ?? {};

const hostOf = (address: unknown): string => parts(address).host ?? '127.0.0.1';

/**
 * The address that a node with a wildcard `bind` advertises: the only one of this machine, or else the only one that is in `join`.
 * Undefined for any other `bind`.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` if that is ambiguous.
 */
export function inferAdvertise(
  bind: unknown,
  join: unknown,
  ownAddresses: () => readonly string[] = addressesOfThisMachine,
): string | undefined {
  const { host = '', port = 0 } = parts(bind);
  if (!isWildcard(host) || port === 0) return undefined;
  // One address can be on several interfaces.
  const all = [...new Set(ownAddresses())];
  const preferred = all.some(isIPv4) ? all.filter(isIPv4) : all;
  if (preferred.length === 0) return undefined;
  const seeds = new Set((Array.isArray(join) ? join : []).map(hostOfSeed));
  const bound = isIPv4(host) ? preferred : all;
  const [only, ...others] =
    preferred.length === 1 ? preferred : bound.filter((address) => seeds.has(address));
  if (only !== undefined && others.length === 0) return `${isIPv6(only) ? `[${only}]` : only}:${port}`;
  throw managerError(
    'MANAGER_CONFIG_INVALID',
    `This host has several addresses (${preferred.join(', ')}): set \`advertise\` to the one that other nodes should connect to, or list exactly one of them in \`join\`.`,
  );
}

/** An IPv6 address is returned in its canonical form, as the interfaces report it. */
function hostOfSeed(entry: unknown): string {
  const address = hostOf(String(seed(entry)).replace(/^dns:/, ''));
  return isIPv6(address) ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}

function addressesOfThisMachine(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  // A link-local address is useless to nodes on another link.
  return all
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .map(({ address }) => address);
}
