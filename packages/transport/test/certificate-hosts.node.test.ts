import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { createAuthority, issueNodeCertificate } from '../src/node/certificate-authority.ts';

const clusterName = 'prod';
const authority = await createAuthority();
const issue = (host: string) => issueNodeCertificate(authority, { clusterName, nodeId: 'n1', hosts: [host] });

it.each([
  ['db-1.example', 'DNS:db-1.example'],
  ['*.db.example', 'DNS:*.db.example'],
  ['münchen.example', 'DNS:xn--mnchen-3ya.example'],
  ['127.0.0.2', 'IP Address:127.0.0.2'],
  ['fe80::1%eth0', 'IP Address:FE80:0:0:0:0:0:0:1'],
])('the host %s is certified as %s', async (host, name) => {
  const { cert } = await issue(host);
  expect(new X509Certificate(cert).subjectAltName?.split(', ')).toContain(name);
});

it.each(['db:7000', '[::2]', '127.0.0.400', 'mün chen'])('the host %s is refused', async (host) => {
  await expect(issue(host)).rejects.toMatchObject({ code: 'TRANSPORT_CONFIG_INVALID', fault: 'caller' });
});
