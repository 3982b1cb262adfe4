/**
 * A small certificate authority (CA) for development, demos and small clusters. Any other CA works too, if it issues the SAN URI
 * `spiffe://<clusterName>/node/<nodeId>` or `spiffe://<clusterName>/client/<clientId>`.
 */
import * as certificates from '@cluster/transport/certificates';
import type {
  AuthorityOptions,
  CertificateAndKey,
  IssuedIdentity,
  IssueOptions,
} from '@cluster/transport/certificates';
import { rethrowWithManagerCode } from './certificate-errors.ts';

export type {
  AuthorityOptions,
  CertificateAndKey,
  IssuedIdentity,
  IssueOptions,
  ValidityOptions,
} from '@cluster/transport/certificates';

/** Creates a self-signed CA (P-256). */
export function createAuthority(options: AuthorityOptions = {}): Promise<CertificateAndKey> {
  return certificates.createAuthority(options);
}

/** Issues a node certificate, valid for listening and dialling. @throws ClusterError `MANAGER_CERTIFICATE_MISMATCH` for an invalid ID. */
export function issueNodeCertificate(
  authority: CertificateAndKey,
  options: IssueOptions & { readonly nodeId: string },
): Promise<IssuedIdentity> {
  return certificates.issueNodeCertificate(authority, options).catch(rethrowWithManagerCode);
}

/** Issues a client certificate, valid only for dialling and sending queries. */
export function issueClientCertificate(
  authority: CertificateAndKey,
  options: IssueOptions & { readonly clientId: string },
): Promise<IssuedIdentity> {
  return certificates.issueClientCertificate(authority, options).catch(rethrowWithManagerCode);
}

/** Whether a certificate is valid now and for at least one more day. */
export function isCurrent(pem: string): boolean {
  try {
    return certificates.isCurrent(pem);
  } catch (error) {
    return rethrowWithManagerCode(error);
  }
}
