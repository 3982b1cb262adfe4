/** Reads and checks the certificates of a node before it listens: a node that no peer would trust must not start. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import * as z from 'zod';
import { parseConfig, type WallClock } from '@cluster/core';
import { certificateError } from './certificate-error.ts';
import { inOrder, judgeChain, judgeUse } from './certificate-chain.ts';
import {
  identityOf,
  identityUri,
  isRefusal,
  type PeerIdentity,
  type PeerRole,
} from '../peer/lifecycle/identity.ts';

/** The authorities, the certificate of a node, and its private key. */
export interface TlsCredentials {
  /** Authorities that peers may be certified by, PEM. Several while one replaces another. */
  readonly ca: string | readonly string[];
  /** The certificate of this node, PEM; intermediates may follow. */
  readonly cert: string;
  /** Its private key, PEM. */
  readonly key: string;
}

const pem = z.string('PEM as text');
const shape = z.object({ tls: z.object({ ca: z.union([pem, z.array(pem)]), cert: pem, key: pem }) });

const newCertificate = 'Issue a new certificate for this node.';

/** The certificates of credentials, parsed once: parsing a private key alone takes half a millisecond. */
export interface ReadTls {
  /** This node's certificate and the intermediate ones, in the order in which peers get them. */
  readonly chain: readonly X509Certificate[];
  readonly authorities: readonly X509Certificate[];
}

/** Whom the certificate has to name. */
export interface Expected {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly listens: boolean;
}

/** @returns the identity in the certificate. @throws ClusterError with what is wrong and what to do. */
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
  const { ca, cert, key } = parseConfig(shape, { tls }, 'TRANSPORT_CONFIG_INVALID').tls;
  const privateKey = readKey(key);
  const chain = orderedChain(cert, privateKey);
  const certificate = chain[0] ?? readCertificate(cert, 'tls.cert');
  const authorities = readAuthorities({ ca });
  if (authorities.length === 0) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      'tls.ca holds no certificate.',
      'Give the authority as PEM.',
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
      `The certificate of ${expected.nodeId} is valid from ${certificate.validFrom} on.`,
      "Check this machine's clock.",
    );
  }
  if (!certificate.checkPrivateKey(privateKey)) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_KEY_MISMATCH',
      'tls.key is not the key of tls.cert.',
      'Give the key that was made with this certificate.',
    );
  }
  const identity = checkIdentity(certificate, expected);
  const fault = judgeUse(certificate, expected.listens) ?? judgeChain(chain, authorities, nowMs);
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
      `It must name ${wanted}.`,
    );
  }
  if (identity.clusterName !== clusterName) {
    throw certificateError(
      'TRANSPORT_CLUSTER_MISMATCH',
      `tls.cert is of cluster ${identity.clusterName}, not ${clusterName}.`,
      `It must name ${wanted}.`,
    );
  }
  if (identity.id !== nodeId || identity.role !== role) {
    throw certificateError(
      'TRANSPORT_IDENTITY_MISMATCH',
      `tls.cert is of ${identity.role} ${identity.id}, not of ${role} ${nodeId}.`,
      `It must name ${wanted}.`,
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
 * Whether one of these authorities has issued the certificate or an issuer of it.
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
      `${name} is not a certificate in PEM.`,
      'Give the text of the file, from -----BEGIN CERTIFICATE----- on.',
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
      'tls.key is not a private key in PEM.',
      'Give the text of the file, without a passphrase.',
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
