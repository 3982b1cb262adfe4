/**
 * A small certificate authority (CA) for development and small clusters. Any other CA works too, if it issues
 * the SAN URI `spiffe://<clusterName>/node/<nodeId>` or `spiffe://<clusterName>/client/<clientId>`.
 */
// @peculiar/x509 requires this polyfill. The transport loads this module only on demand, so other programs do not get it.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import { domainToASCII } from 'node:url';
import * as x509 from '@peculiar/x509';
import { certificateError } from './certificate-error.ts';

/** PEM text. `key` is PKCS #8 and secret. */
export interface CertificateAndKey {
  readonly cert: string;
  readonly key: string;
}

/** The value of `tls` in the configuration. */
export interface IssuedIdentity extends CertificateAndKey {
  readonly ca: string;
}

/** How long a certificate is valid. */
export interface ValidityOptions {
  /** Default: five minutes ago, to allow for clock skew. */
  readonly notBefore?: Date | undefined;
  /** Default: `days` after now. */
  readonly notAfter?: Date | undefined;
  /** Default 3,650 for a CA, 365 for the certificates it signs. */
  readonly days?: number | undefined;
}

/** The name and validity period of a CA. */
export interface AuthorityOptions extends ValidityOptions {
  /** Common name. Default `cluster authority`. */
  readonly name?: string | undefined;
}

/** The cluster, hosts and validity period of a certificate. */
export interface IssueOptions extends ValidityOptions {
  readonly clusterName: string;
  /** Host names and addresses to add to `localhost`, `127.0.0.1` and `::1`. */
  readonly hosts?: readonly string[] | undefined;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const dayMs = 86_400_000;
const skewMs = 300_000;
const label = /^[A-Za-z0-9._-]{1,128}$/;

/** Creates a self-signed CA (P-256). */
export async function createAuthority(options: AuthorityOptions = {}): Promise<CertificateAndKey> {
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      serialNumber: serialNumber(),
      name: [{ CN: [options.name ?? 'cluster authority'] }],
      keys,
      signingAlgorithm: algorithm,
      ...validity(options, 3650),
      extensions: [
        new x509.BasicConstraintsExtension(true, 0, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return { cert: certificate.toString('pem'), key: exportKey(keys.privateKey) };
}

/** Signs the certificate of a self-signed CA again, for another validity period. What either of the two has issued is valid under both. */
export async function renewAuthority(
  authority: CertificateAndKey,
  options: ValidityOptions,
): Promise<CertificateAndKey> {
  const signer = await importSigner(authority.key);
  const { subjectName, publicKey, extensions } = certificateOf(authority.cert, signer.secret);
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: subjectName,
      issuer: subjectName,
      publicKey,
      signingKey: signer.key,
      signingAlgorithm: signer.algorithm,
      ...validity(options, 3650),
      extensions,
    },
    webcrypto,
  );
  return { cert: certificate.toString('pem'), key: authority.key };
}

/** Issues a node certificate, valid for listening and dialling. @throws ClusterError `TRANSPORT_IDENTITY_MISMATCH` for an invalid ID. */
export function issueNodeCertificate(
  authority: CertificateAndKey,
  options: IssueOptions & { readonly nodeId: string },
): Promise<IssuedIdentity> {
  return issue(authority, options, 'node', options.nodeId, [
    x509.ExtendedKeyUsage.serverAuth,
    x509.ExtendedKeyUsage.clientAuth,
  ]);
}

/** Issues a client certificate, valid only for dialling. */
export function issueClientCertificate(
  authority: CertificateAndKey,
  options: IssueOptions & { readonly clientId: string },
): Promise<IssuedIdentity> {
  return issue(authority, options, 'client', options.clientId, [x509.ExtendedKeyUsage.clientAuth]);
}

async function issue(
  authority: CertificateAndKey,
  options: IssueOptions,
  role: 'node' | 'client',
  id: string,
  usages: x509.ExtendedKeyUsageType[],
): Promise<IssuedIdentity> {
  // The ids become part of a URI that proves an identity.
  for (const part of [options.clusterName, id]) {
    if (label.test(part)) continue;
    throw certificateError(
      'TRANSPORT_IDENTITY_MISMATCH',
      `${JSON.stringify(part)} is not a valid name in a certificate identity.`,
      'Use 1 to 128 letters, digits, ".", "_" or "-".',
    );
  }
  const signer = await importSigner(authority.key);
  const issuer = certificateOf(authority.cert, signer.secret);
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialNumber(),
      subject: [{ O: [options.clusterName] }, { CN: [id] }],
      issuer: issuer.subject,
      publicKey: keys.publicKey,
      signingKey: signer.key,
      signingAlgorithm: signer.algorithm,
      ...validity(options, 365),
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension(usages),
        alternativeNames(options.hosts ?? [], `spiffe://${options.clusterName}/${role}/${id}`),
        await x509.AuthorityKeyIdentifierExtension.create(issuer, false, webcrypto),
      ],
    },
    webcrypto,
  );
  return { ca: authority.cert, cert: certificate.toString('pem'), key: exportKey(keys.privateKey) };
}

function readAuthority(pem: string | ArrayBuffer): x509.X509Certificate {
  try {
    return new x509.X509Certificate(pem);
  } catch (cause) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      'The CA certificate cannot be parsed.',
      'Pass it as PEM text.',
      cause,
    );
  }
}

const isIp = (host: string): boolean => /^\d+(\.\d+){3}$/.test(host) || host.includes(':');

/** A certificate holds an address without its zone, and a DNS name in ASCII. */
const generalName = (host: string): x509.JsonGeneralName =>
  isIp(host)
    ? { type: 'ip', value: host.replace(/%.*/, '') }
    : { type: 'dns', value: (/\P{ASCII}/u.test(host) && domainToASCII(host)) || host };

function alternativeNames(hosts: readonly string[], uri: string): x509.Extension {
  const names = [...new Set(['localhost', '127.0.0.1', '::1', ...hosts])].map(generalName);
  try {
    return new x509.SubjectAlternativeNameExtension([...names, { type: 'url', value: uri }]);
  } catch (cause) {
    throw certificateError(
      'TRANSPORT_CONFIG_INVALID',
      `The hosts ${JSON.stringify(hosts)} are not all valid in a certificate.`,
      'Pass DNS names and IP addresses, without brackets or ports.',
      cause,
    );
  }
}

const generateKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);

/** 128 random bits, the top one cleared: a serial number is positive. */
function serialNumber(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x01;
  return Buffer.from(bytes).toString('hex');
}

function validity(
  options: ValidityOptions,
  days: number,
): { readonly notBefore: Date; readonly notAfter: Date } {
  const now = Date.now();
  return {
    notBefore: options.notBefore ?? new Date(now - skewMs),
    notAfter: options.notAfter ?? new Date(now + (options.days ?? days) * dayMs),
  };
}

const exportKey = (key: webcrypto.CryptoKey): string =>
  KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' });

/** Finds the CA certificate that matches the key, in a bundle that may also hold its root or its successor. */
function certificateOf(pem: string, secret: KeyObject): x509.X509Certificate {
  const all = x509.PemConverter.decode(pem).map((raw) => readAuthority(raw));
  const own = all.find((one) => new X509Certificate(Buffer.from(one.rawData)).checkPrivateKey(secret));
  if (own === undefined && all.length > 0)
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNSUITABLE',
      'The CA key does not match the CA certificate.',
      'Pass the key that was created with this certificate.',
    );
  const certificate = own ?? readAuthority(pem);
  if (certificate.getExtension(x509.BasicConstraintsExtension)?.ca === false)
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNSUITABLE',
      `${certificate.subject} is not a CA certificate (CA:FALSE).`,
      'Pass the certificate of the CA, not that of a node.',
    );
  return certificate;
}

interface Signer {
  readonly secret: KeyObject;
  readonly key: webcrypto.CryptoKey;
  readonly algorithm: { readonly name: string; readonly hash: string; readonly namedCurve?: string };
}

/** Imports the usual CA keys: RSA or a TLS 1.3 NIST curve, as PKCS #8, SEC 1 or PKCS #1. */
async function importSigner(pem: string): Promise<Signer> {
  try {
    const secret = createPrivateKey(pem);
    const algorithm = algorithmOf(secret);
    const der = secret.export({ type: 'pkcs8', format: 'der' });
    return {
      secret,
      algorithm,
      key: await webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']),
    };
  } catch (cause) {
    throw certificateError(
      'TRANSPORT_CERTIFICATE_UNREADABLE',
      'The CA key must be an RSA, P-256, P-384 or P-521 key in PEM format, without a passphrase.',
      'Convert it with `openssl pkey`.',
      cause,
    );
  }
}

const curves: Readonly<Record<string, { readonly namedCurve: string; readonly hash: string }>> = {
  prime256v1: { namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { namedCurve: 'P-521', hash: 'SHA-512' },
};

function algorithmOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): Signer['algorithm'] {
  if (asymmetricKeyType === 'rsa') return { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  const curve = curves[asymmetricKeyDetails?.namedCurve ?? ''];
  if (curve === undefined) throw new Error(`${String(asymmetricKeyType)} keys are not supported`);
  return { name: 'ECDSA', ...curve };
}

/** Whether a certificate is valid now and for at least one more day. */
export function isCurrent(pem: string): boolean {
  const { notBefore, notAfter } = readAuthority(pem);
  const now = Date.now();
  return notBefore.getTime() <= now && notAfter.getTime() > now + dayMs;
}
