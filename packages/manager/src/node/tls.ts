/** Loads the certificate of a node, from text or files, and reads the identity in it. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readTextFile } from '@cluster/core/node/support';
import { managerError } from '../base/errors.ts';

/** The CA, the certificate and its key: PEM text, or paths of PEM files. */
export interface TlsInput {
  readonly ca: string | readonly string[];
  readonly cert: string;
  readonly key: string;
}

/** PEM text only. */
export interface LoadedTls {
  readonly ca: string[];
  readonly cert: string;
  readonly key: string;
}

export interface CertifiedIdentity {
  readonly clusterName: string;
  readonly role: 'node' | 'client';
  readonly id: string;
}

/** @throws ClusterError `MANAGER_CERTIFICATE_UNREADABLE` */
export async function loadTls({ ca, cert, key }: TlsInput): Promise<LoadedTls> {
  const authorities = [ca].flat();
  return {
    ca: await Promise.all(authorities.map((one) => loadPem('tls.ca', one))),
    cert: await loadPem('tls.cert', cert),
    key: await loadPem('tls.key', key),
  };
}

/** Whether the value is PEM, and not the path of a file. */
const isPem = (value: string): boolean => value.includes('-----BEGIN ');

/** Converts the bytes of a PEM file to text. Any other value is returned as it is. */
export function textOf(value: unknown): unknown {
  const text = value instanceof Uint8Array ? new TextDecoder().decode(value) : '';
  return isPem(text) ? text : value;
}

/** Whether any part is in a file, which may change. */
export const hasFiles = ({
  ca,
  cert,
  key,
}: {
  readonly [K in keyof TlsInput]?: TlsInput[K] | undefined;
}): boolean => [ca, cert, key].flat().some((one) => typeof one === 'string' && !isPem(one));

/** Returns PEM text as it is, or reads it from the named file. @throws ClusterError `MANAGER_CERTIFICATE_UNREADABLE` */
export async function loadPem(name: string, given: string): Promise<string> {
  const value = textOf(given);
  if (typeof value !== 'string')
    throw managerError(
      'MANAGER_CERTIFICATE_UNREADABLE',
      `${name} must be PEM data, or the path of a PEM file.`,
    );
  if (isPem(value)) return value;
  let text: string;
  try {
    text = await readTextFile(value);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw managerError(
      'MANAGER_CERTIFICATE_UNREADABLE',
      `${name}: ${value} cannot be read (${code ?? message}).`,
      { cause },
    );
  }
  if (isPem(text)) return text;
  throw managerError('MANAGER_CERTIFICATE_UNREADABLE', `${name}: ${value} does not contain PEM data.`);
}

/** The identity in the certificate of this key; null when it has none. The transport checks the rest. */
export function identityIn({ cert, key }: Pick<LoadedTls, 'cert' | 'key'>): CertifiedIdentity | null {
  return identityOfCertificate(leafOf(cert, key));
}

/** The identity in the subject alternative names of a certificate; null if it has none. */
export function identityOfCertificate({
  subjectAltName: names = '',
}: X509Certificate): CertifiedIdentity | null {
  const match = /URI:spiffe:\/\/([A-Za-z0-9._-]+)\/(node|client)\/([A-Za-z0-9._-]+)(?:,|$)/.exec(names);
  if (match !== null)
    return { clusterName: match[1] as string, role: match[2] as 'node' | 'client', id: match[3] as string };
  // Some CAs issue no URIs. Then `<id>.node.<cluster>` means the same, if it is unambiguous.
  for (const name of names.split(', ')) {
    const [id = '', role, rest = '', ...more] = name.replace(/^DNS:/, '').split(/\.(node|client)(?=\.)/);
    if (name.startsWith('DNS:') && (role === 'node' || role === 'client') && more.length === 0)
      return { clusterName: rest.slice(1), role, id };
  }
  return null;
}

/** The certificate of the key. A file may hold several, in any order. */
function leafOf(cert: string, key: string): X509Certificate {
  try {
    const all = cert.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [cert];
    const certificates = all.map((one) => new X509Certificate(one));
    const [first, ...others] = certificates;
    if (first === undefined || others.length === 0) return new X509Certificate(cert);
    const secret = createPrivateKey(key);
    return certificates.find((one) => one.checkPrivateKey(secret)) ?? first;
  } catch (cause) {
    throw managerError(
      'MANAGER_CERTIFICATE_UNREADABLE',
      'tls.cert does not contain a certificate, or tls.key does not contain a private key.',
      {
        cause,
      },
    );
  }
}
