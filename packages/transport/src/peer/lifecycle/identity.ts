/**
 * Reads the identity from a certificate. It is in a SAN URI, `spiffe://<clusterName>/node/<id>` or
 * `spiffe://<clusterName>/client/<id>`. There must be exactly one, as SPIFFE's X.509-SVID section 2 demands: with two, the holder
 * could choose its identity. If there is none, a SAN DNS name is used, for CAs that issue no URIs: `<id>.node.<clusterName>` or
 * `<id>.client.<clusterName>`.
 */
import type { Refusal } from './refusal.ts';

/** A node is a member of the cluster; a client only dials nodes. */
export type PeerRole = 'node' | 'client';

/** The identity in a certificate. */
export interface PeerIdentity {
  readonly clusterName: string;
  readonly role: PeerRole;
  readonly id: string;
}

const pattern = /^spiffe:\/\/([A-Za-z0-9._-]{1,128})\/(node|client)\/([A-Za-z0-9._-]{1,128})$/;

/** The URI that names a node or a client in its certificate. */
export function identityUri({ clusterName, role, id }: PeerIdentity): string {
  return `spiffe://${clusterName}/${role}/${id}`;
}

/** Parses a SPIFFE URI of a node or client. Returns null for any other string. */
function parseIdentityUri(uri: string): PeerIdentity | null {
  const match = pattern.exec(uri);
  if (match === null) return null;
  const [, clusterName = '', role = '', id = ''] = match;
  return { clusterName, role: role as PeerRole, id };
}

/** Null for a name that is malformed or ambiguous: IDs and cluster names may contain dots. */
export function parseIdentityDns(name: string): PeerIdentity | null {
  const parts = name.split(/\.(node|client)(?=\.)/);
  const [id = '', role = '', suffix = ''] = parts;
  return parts.length === 3 ? parseIdentityUri(`spiffe://${suffix.slice(1)}/${role}/${id}`) : null;
}

/**
 * @param uris every SAN URI of a certificate whose chain has been verified.
 * @param dnsNames its SAN DNS names; those that name no node are ignored.
 */
export function identityOf(
  uris: readonly string[],
  dnsNames: readonly string[] = [],
): PeerIdentity | Refusal {
  const spiffe = uris.filter((uri) => uri.toLowerCase().startsWith('spiffe:'));
  const named = dnsNames.filter((name) => /\.(node|client)\./i.test(name));
  const names = spiffe.length > 0 ? spiffe : named;
  const [name] = names;
  const parse = spiffe.length > 0 ? parseIdentityUri : parseIdentityDns;
  const identity = name === undefined || names.length > 1 ? null : parse(name);
  return (
    identity ?? {
      code: 'TRANSPORT_IDENTITY_MISMATCH',
      reason:
        names.length === 0
          ? 'the certificate has no identity: it needs a SAN URI spiffe://<cluster>/node/<id> or a SAN DNS name <id>.node.<cluster>'
          : `the certificate must have exactly one valid identity: its SANs are ${names.slice(0, 3).join(', ').slice(0, 300)}`,
    }
  );
}

/** Whether the certificate has no valid identity. */
export const isRefusal = (value: PeerIdentity | Refusal): value is Refusal => 'code' in value;

/**
 * The local name of a peer. Clients get a prefix that no node ID can have, so that a client called `n1` cannot impersonate the node
 * `n1`. Several processes may be one client, so each name ends with its boot ID.
 */
export function peerKey(
  { role, id }: { readonly role: PeerRole; readonly id: string },
  line: Line,
  bootId: string,
): string {
  if (role === 'client') return `${clientPrefix}${id}@${bootId}`;
  return line === 'bulk' ? bulkKey(id) : id;
}

const clientPrefix = 'client/';
/** Whether the key is that of a process of a client. */
export const isClient = (key: string): boolean => key.startsWith(clientPrefix);

/**
 * Two nodes may have two connections. `control` is always made first. `bulk` is for Normal and Low messages, once they
 * congest the first one. The core treats the two as two peers.
 */
export type Line = 'control' | 'bulk';

const bulkPrefix = 'bulk/';
/** A capability in HELLO: its sender accepts a connection for bulk. */
export const bulkCapability = 'bulk';

/** A capability in HELLO: its sender accepts compressed messages. */
export const deflateCapability = 'deflate';

/** A capability in HELLO: this connection goes through a relay. Only the node that has dialled knows that. */
export const relayedCapability = 'relayed';

/** The key of the bulk connection to a peer. No node or client can have such a name. */
export const bulkKey = (key: string): string => bulkPrefix + key;
export const lineOf = (key: string): Line => (key.startsWith(bulkPrefix) ? 'bulk' : 'control');

/** The key of a draining process of a node, which has left the usual key to its successor. No name contains a tilde. */
export const drainingKey = (key: string, connection: number): string => `${key}~${connection}`;
export const isDrainingKey = (key: string): boolean => key.includes('~');
/** The key that a peer had before it began to drain. */
export const usualKey = (key: string): string => (isDrainingKey(key) ? key.slice(0, key.indexOf('~')) : key);

/** The node or client at the other end of a connection, whose key this is. */
export function peerOf(anyKey: string): string {
  const key = usualKey(anyKey);
  if (key.startsWith(bulkPrefix)) return key.slice(bulkPrefix.length);
  return isClient(key) ? (key.split('@', 1)[0] as string) : key;
}
