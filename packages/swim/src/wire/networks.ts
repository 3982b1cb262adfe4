/** Networks in CIDR form (`10.0.0.0/8`, `fd00::/8`), to check the addresses of members. */
import { hostBytes, isMapped } from './addresses.ts';

export interface Network {
  /** 4 or 16 bytes. An IPv4-mapped address counts as IPv4. */
  readonly bytes: Uint8Array;
  readonly prefixBits: number;
}

const mappedPrefixBytes = 12;

/** Undefined when the string is not a valid network: it has no IP address, or the prefix is longer than the address. */
export function parseNetwork(text: string): Network | undefined {
  const match = /^([^/%]+)\/(\d{1,3})$/.exec(text);
  const bytes = hostBytes(match?.[1] ?? '');
  const prefixBits = Number(match?.[2]);
  if (bytes === undefined || prefixBits > bytes.length * 8) return undefined;
  const plain = unmapped(bytes);
  const dropped = (bytes.length - plain.length) * 8;
  // A prefix shorter than that of mapped IPv4 addresses describes a network of IPv6 addresses, which contains no IPv4 address.
  return prefixBits < dropped ? { bytes, prefixBits } : { bytes: plain, prefixBits: prefixBits - dropped };
}

/** Whether an IP address is in one of the networks. A host name is in none. */
export function isWithin(host: string, networks: readonly Network[]): boolean {
  const found = hostBytes(host);
  if (found === undefined) return false;
  const bytes = unmapped(found);
  return networks.some((network) => bytes.length === network.bytes.length && shares(bytes, network));
}

function shares(bytes: Uint8Array, network: Network): boolean {
  const whole = network.prefixBits >> 3;
  if (!bytes.subarray(0, whole).every((byte, i) => byte === network.bytes[i])) return false;
  const mask = 0xff00 >> (network.prefixBits & 7);
  return (((bytes[whole] ?? 0) ^ (network.bytes[whole] ?? 0)) & mask & 0xff) === 0;
}

const unmapped = (bytes: Uint8Array): Uint8Array =>
  isMapped(bytes) ? bytes.subarray(mappedPrefixBytes) : bytes;
