/**
 * Validates a node's certificate as its peers will: from the leaf up to a trusted root, with each certificate valid now. In a
 * handshake OpenSSL would refuse a bad chain, and this node would only see a closed connection. Here the node learns the reason when
 * it starts.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';

export interface ChainFault {
  readonly code: string;
  /** What is wrong, without a final full stop. */
  readonly reason: string;
  readonly advice: string;
}

const depthMax = 10;

const isSelfSigned = (certificate: X509Certificate): boolean =>
  certificate.checkIssued(certificate) && certificate.verify(certificate.publicKey);

const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/**
 * Puts certificates in chain order: the leaf, which belongs to the key, then each issuer below the root. CAs deliver them in any
 * order, with or without the root.
 */
export function inOrder(
  certificates: readonly X509Certificate[],
  key: KeyObject,
): readonly X509Certificate[] {
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) return certificates;
  const chain = [leaf];
  for (let last = leaf; chain.length < depthMax;) {
    const issuer = certificates.find((other) => !chain.includes(other) && isIssuedBy(last, other));
    if (issuer === undefined || isSelfSigned(issuer)) break;
    chain.push(issuer);
    last = issuer;
  }
  return chain;
}

/** @param chain as peers will get it. @param authorities the CAs that the peers trust. @returns null for a valid chain. */
export function validateChain(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  nowMs: number,
): ChainFault | null {
  const [leaf, ...intermediates] = chain;
  if (leaf === undefined) return null;
  return validateLink(leaf, intermediates, authorities, nowMs, depthMax);
}

function validateLink(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
  nowMs: number,
  depth: number,
): ChainFault | null {
  const roots = authorities.filter(
    (authority) => isSelfSigned(authority) && isIssuedBy(certificate, authority),
  );
  // A root that was renewed under its name and key is there twice. One valid copy is enough.
  const faults = roots.map((root) => validatePeriod(root, 'The CA', nowMs));
  if (faults.includes(null)) return null;
  const issuers = [...intermediates, ...authorities].filter(
    (other) => !isSelfSigned(other) && other !== certificate && isIssuedBy(certificate, other),
  );
  for (const issuer of depth > 0 ? issuers : []) {
    const fault =
      validatePeriod(issuer, 'The intermediate CA', nowMs) ??
      validateLink(issuer, intermediates, authorities, nowMs, depth - 1);
    if (fault === null) return null;
    faults.push(fault);
  }
  return faults[0] ?? unknownIssuer(certificate, authorities);
}

function validatePeriod(certificate: X509Certificate, what: string, nowMs: number): ChainFault | null {
  const name = nameOf(certificate.subject);
  if (nowMs > Date.parse(certificate.validTo))
    return {
      code: 'TRANSPORT_CERTIFICATE_EXPIRED',
      reason: `${what} ${name} expired on ${certificate.validTo}, which invalidates every certificate that it issued`,
      advice: 'Create a new CA, and issue new certificates for all nodes.',
    };
  if (nowMs < Date.parse(certificate.validFrom))
    return {
      code: 'TRANSPORT_CERTIFICATE_NOT_YET_VALID',
      reason: `${what} ${name} is not valid before ${certificate.validFrom}`,
      advice: "Check this machine's clock.",
    };
  return null;
}

function unknownIssuer(certificate: X509Certificate, authorities: readonly X509Certificate[]): ChainFault {
  const code = 'TRANSPORT_CERTIFICATE_UNTRUSTED';
  if (authorities.some(({ fingerprint256 }) => fingerprint256 === certificate.fingerprint256))
    return {
      code,
      reason: `tls.ca contains the intermediate CA ${nameOf(certificate.subject)}, but not its issuer ${nameOf(certificate.issuer)}`,
      advice: 'Put the root CA in tls.ca on all nodes, and append the intermediate CA to tls.cert.',
    };
  return {
    code,
    reason: `tls.cert was not issued by any CA in tls.ca: its issuer is ${nameOf(certificate.issuer)}`,
    advice: 'Pass the issuing CA as tls.ca, on all nodes.',
  };
}

// TLS 1.3 has ECDSA signatures over these curves only (RFC 8446, 4.2.3).
const curves: ReadonlySet<string> = new Set(['prime256v1', 'secp384r1', 'secp521r1']);
const [serverAuth, clientAuth] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

/**
 * Checks that the certificate may be used as this node will use it.
 * @param listens the node accepts connections, and dials as well.
 */
export function validateUsage(certificate: X509Certificate, listens: boolean): ChainFault | null {
  const code = 'TRANSPORT_CERTIFICATE_UNSUITABLE';
  const { namedCurve } = certificate.publicKey.asymmetricKeyDetails ?? {};
  if (namedCurve !== undefined && !curves.has(namedCurve))
    return {
      code,
      reason: `The key of tls.cert uses the curve ${namedCurve}, which TLS 1.3 does not support`,
      advice: 'Create a P-256 (prime256v1) key, and issue a certificate for it.',
    };
  // A certificate without the extension may be used for everything. Node's types claim that the extension is always there.
  const usages = certificate.keyUsage as readonly string[] | undefined;
  const needed = listens ? { serverAuth, clientAuth } : { clientAuth };
  const missing = Object.entries(needed).filter(([, id]) => usages?.includes(id) === false);
  if (missing.length === 0) return null;
  return {
    code,
    reason: `tls.cert lacks the extended key usage ${missing.map(([name]) => name).join(' and ')}: ${listens ? 'a node both accepts connections and dials, and' : ''} its peers would reject it`,
    advice: `Issue it with extendedKeyUsage=${Object.keys(needed).join(',')}.`,
  };
}

const nameOf = (distinguished: string): string => JSON.stringify(distinguished.replaceAll('\n', ', '));
