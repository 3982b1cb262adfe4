/** Reads and checks the certificates of a node before it listens: a node that no peer would trust must not start. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import * as z from 'zod';
import { parseConfig, type WallClock } from '@cluster/core';
import { certificateError } from './certificate-error.ts';
import { inOrder, validateChain, validateUsage } from './certificate-chain.ts';
import {
  identityOf,
  identityUri,
  isRefusal,
  type PeerIdentity,
  type PeerRole,
} from '../peer/lifecycle/identity.ts';

/** The trusted CAs, and the certificate and private key of a node. */
export interface TlsCredentials {
  /** The trusted CA certificates, PEM. Pass several during a CA rotation. */
  readonly ca: string | readonly string[];
  /** The certificate of this node, PEM; intermediates may follow. */
  readonly cert: string;
  /** Its private key, PEM. */
  readonly key: string;
}

const newCertificate = 'Issue a new certificate for this node.';

/** The certificates of credentials, parsed once: parsing a private key alone takes half a millisecond. */
export interface ReadTls {
  /** This node's certificate and the intermediate ones, in the order in which peers get them. */
  readonly chain: readonly X509Certificate[];
  readonly authorities: readonly X509Certificate[];
}

/** The identity that the certificate must have. */
export interface Expected {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly listens: boolean;
}

/** @returns the identity in the certificate. @throws ClusterError if peers would reject the certificate. */
export const checkCredentials = (
  tls: TlsCredentials,
  expected: Expected,
  wallClock: WallClock,
): PeerIdentity => inspectCredentials(tls, expected, wallClock).identity;

/** As `checkCredentials`; returns the parsed certificates, too. */
export function inspectCredentials(
  tls: TlsCredentials,
  expected: Expected,
  wallClock: WallClock,
): ReadTls & { readonly identity: PeerIdentity } {
  // A caller in plain JavaScript may have passed anything, and nothing has checked it yet.
  const pem = z.string('must be a PEM string');
  const schema = z.object({ tls: z.object({ ca: z.union([pem, z.array(pem)]), cert: pem, key: pem }) });
  const { ca, cert, key } = parseConfig(schema, { tls }, 'TRANSPORT_CONFIG_INVALID').tls;
  const privateKey = readKey(key);
  const chain = orderedChain(cert, privateKey);
  const certificate = chain[0] ?? readCertificate(cert, 'tls.cert');
  const authorities = readAuthorities({ ca });
  if (authorities.length === 0) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      'tls.ca contains no certificate.',
      'Pass the CA certificate as PEM text.',
    );
  }
  const nowMs = wallClock.nowMs();
  if (nowMs > Date.parse(certificate.validTo)) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_EXPIRED',
      `The certificate of ${expected.nodeId} expired on ${certificate.validTo}.`,
      newCertificate,
    );
  }
  if (nowMs < Date.parse(certificate.validFrom)) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_NOT_YET_VALID',
      `The certificate of ${expected.nodeId} is not valid before ${certificate.validFrom}.`,
      "Check this machine's clock.",
    );
  }
  if (!certificate.checkPrivateKey(privateKey)) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_KEY_MISMATCH',
      'tls.key does not match tls.cert.',
      'Pass the key that was created with this certificate.',
    );
  }
  const identity = checkIdentity(certificate, expected);
  const fault = validateUsage(certificate, expected.listens) ?? validateChain(chain, authorities, nowMs);
  if (fault !== null) throw certificateError(fault.code, `${fault.reason}.`, fault.advice);
  return { identity, chain, authorities };
}

/** The role follows from the certificate. A process that listens must be a node; a process that only dials may be a client. */
function checkIdentity(
  certificate: X509Certificate,
  { nodeId, clusterName, listens }: Expected,
): PeerIdentity {
  const { uris, dnsNames } = sansOf(certificate);
  const identity = identityOf(uris, dnsNames);
  const role: PeerRole = isRefusal(identity) || listens ? 'node' : identity.role;
  const wanted = identityUri({ clusterName, role, id: nodeId });
  if (isRefusal(identity)) {
    throw certificateError(
      'TRANSPORT_IDENTITY_MISMATCH',
      `tls.cert cannot be used: ${identity.reason}.`,
      `It must have the SAN URI ${wanted}.`,
    );
  }
  if (identity.clusterName !== clusterName) {
    throw certificateError(
      'TRANSPORT_CLUSTER_MISMATCH',
      `tls.cert belongs to cluster ${identity.clusterName}, not ${clusterName}.`,
      `It must have the SAN URI ${wanted}.`,
    );
  }
  if (identity.id !== nodeId || identity.role !== role) {
    throw certificateError(
      'TRANSPORT_IDENTITY_MISMATCH',
      `tls.cert identifies ${identity.role} ${identity.id}, not ${role} ${nodeId}.`,
      `It must have the SAN URI ${wanted}.`,
    );
  }
  return identity;
}

export const readAuthorities = ({ ca }: Pick<TlsCredentials, 'ca'>): readonly X509Certificate[] =>
  [ca].flat().flatMap((text) => splitPem(text).map((block) => readCertificate(block, 'tls.ca')));

export const readTls = (tls: TlsCredentials): ReadTls => ({
  chain: readChain(tls),
  authorities: readAuthorities(tls),
});

export const readChain = ({ cert, key }: Pick<TlsCredentials, 'cert' | 'key'>): readonly X509Certificate[] =>
  orderedChain(cert, readKey(key));

const orderedChain = (cert: string, key: KeyObject): readonly X509Certificate[] =>
  inOrder(
    splitPem(cert).map((block) => readCertificate(block, 'tls.cert')),
    key,
  );

/**
 * Whether one of these CAs has issued the certificate or one of its issuers.
 * @param certificate of a chain that OpenSSL has verified, so that its links need no check here.
 */
export function isCertified(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  depth = 8,
): boolean {
  const issued = authorities.some((ca) => certificate.checkIssued(ca) && certificate.verify(ca.publicKey));
  const { issuerCertificate: issuer } = certificate;
  return issued || (issuer !== undefined && depth > 0 && isCertified(issuer, authorities, depth - 1));
}

const splitPem = (pem: string): string[] =>
  pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];

function readCertificate(pem: string, name: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      `${name} is not a PEM certificate.`,
      'Pass the contents of the file, starting with -----BEGIN CERTIFICATE-----.',
      error,
    );
  }
}

function readKey(pem: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      'tls.key is not a PEM private key.',
      'Pass the contents of an unencrypted key file.',
      error,
    );
  }
}

/**
 * The URIs and DNS names of a subjectAltName as Node prints it: `DNS:a, URI:spiffe://x/node/y`. Node quotes (as JSON) every value
 * with a character that could forge an entry. Names of the cluster have no such character, so quoted values are ignored.
 */
export function sansOf({ subjectAltName }: Pick<X509Certificate, 'subjectAltName'>): {
  readonly uris: readonly string[];
  readonly dnsNames: readonly string[];
} {
  const entries = (subjectAltName ?? '').split(', ');
  const of = (kind: 'URI:' | 'DNS:'): string[] =>
    entries.filter((entry) => entry.startsWith(kind)).map((entry) => entry.slice(kind.length));
  return { uris: of('URI:'), dnsNames: of('DNS:') };
}
