/** @packageDocumentation Issues certificates for nodes and clients: from a CA that you create, or from the per-user development CA. */
export {
  type AuthorityOptions,
  type CertificateAndKey,
  createAuthority,
  isCurrent,
  issueClientCertificate,
  type IssuedIdentity,
  issueNodeCertificate,
  type IssueOptions,
  type ValidityOptions,
} from './certificate-authority.ts';
