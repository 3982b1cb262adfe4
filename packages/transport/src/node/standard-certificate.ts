/**
 * Recognises certificates of the standard form that our own CA issues: P-256, signed with SHA-256 directly by a root CA, with only the
 * usual extensions. `certificate-chain.ts` validates these completely, so they skip the TLS self-test, which is a tenth of the startup cost.
 */
import type { X509Certificate } from 'node:crypto';
import type { ReadTls } from './credentials.ts';

/** @param read certificates that `inspectCredentials` has validated. Also false for anything that cannot be parsed here. */
export function isStandardCertificate({ chain, authorities }: ReadTls): boolean {
  const [[leaf, ...between], [root, ...others]] = [chain, authorities];
  return (
    leaf !== undefined &&
    root !== undefined &&
    between.length + others.length === 0 &&
    !leaf.ca &&
    root.ca &&
    mayOnly(leaf, leafExtensions, digitalSignature) &&
    mayOnly(root, rootExtensions, certificateSigning)
  );
}

// Object identifiers in DER encoding, in hexadecimal. Those of extensions begin with 2.5.29.
const ecdsaWithSha256 = '2a8648ce3d040302';
const [keyIdentifier, keyUsage, otherNames] = ['551d0e', '551d0f', '551d11'];
const [basicConstraints, authorityKeyIdentifier, extendedKeyUsage] = ['551d13', '551d23', '551d25'];
const rootExtensions = new Set([keyIdentifier, keyUsage, basicConstraints, authorityKeyIdentifier]);
const leafExtensions = new Set([...rootExtensions, otherNames, extendedKeyUsage]);

// Bits of the extension keyUsage (RFC 5280, 4.2.1.3).
const digitalSignature = 0x80;
const certificateSigning = 0x04;

const extensionsTag = 0xa3;

function mayOnly(certificate: X509Certificate, known: ReadonlySet<string>, usage: number): boolean {
  if (certificate.publicKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1') return false;
  const [signed, algorithm] = elementsOf(elementsOf(certificate.raw)[0]?.content);
  if (hexOf(elementsOf(algorithm?.content)[0]) !== ecdsaWithSha256) return false;
  const list = elementsOf(signed?.content).find(({ tag }) => tag === extensionsTag);
  const extensions = elementsOf(elementsOf(list?.content)[0]?.content).map(({ content }) =>
    elementsOf(content),
  );
  const names = extensions.map(([name]) => hexOf(name));
  if (new Set(names).size < names.length || names.some((name) => !known.has(name))) return false;
  const usages = extensions[names.indexOf(keyUsage)]?.at(-1);
  // A bit string: first the number of unused bits at its end.
  return usages === undefined || ((elementsOf(usages.content)[0]?.content[1] ?? 0) & usage) !== 0;
}

interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
}

/** The elements of DER, one after another. OpenSSL has read the certificate before, so the lengths are right. */
function elementsOf(bytes: Uint8Array = new Uint8Array(0)): readonly Element[] {
  const elements: Element[] = [];
  for (let at = 0; at + 1 < bytes.length;) {
    const tag = bytes[at] as number;
    let length = bytes[at + 1] as number;
    at += 2;
    if (length >= 0x80) {
      const contentAt = at + (length & 0x7f);
      for (length = 0; at < contentAt; at++) length = length * 256 + (bytes[at] ?? 0);
    }
    elements.push({ tag, content: bytes.subarray(at, at + length) });
    at += length;
  }
  return elements;
}

const hexOf = (element: Element | undefined): string => Buffer.from(element?.content ?? []).toString('hex');
