// A node with the environment of deploy/kubernetes.yaml, in a network namespace, under every name and address that Kubernetes documents for
// it.
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { clusterCommand, commandPackages } from './command-processes.ts';
import { inNamespace, obstacle } from './namespace.ts';
import { installPacked, packTimeoutMs, root } from './testing.ts';

const manifest = readFileSync(join(root, 'deploy/kubernetes.yaml'), 'utf8');
const certsArguments = /cluster (certs .*)/.exec(manifest.replaceAll(/\\\n#/g, ''))?.[1]?.split(/\s+/) ?? [];

function environmentOf(podIp: string): Record<string, string> {
  const env: Record<string, string> = { CLUSTER_NODE_ID: 'db-0', POD_IP: podIp };
  for (const [, name = '', value = ''] of manifest.matchAll(/\{ name: (CLUSTER_\w+), value: '?(.*?)'? \}/g))
    env[name] = value.replaceAll(/\$\((\w+)\)/g, (_, other: string) => env[other] ?? '').replace(/^\//, '');
  // One pod is enough here.
  return { ...env, CLUSTER_BOOTSTRAP: 'alone', CLUSTER_JOIN: '' };
}

/** Prints the status of the SQL port and of readiness, and the result of a query over the transport. */
const client = `
import { ClusterClient } from '@cluster/manager/node';
const [host, urlHost] = process.argv.slice(2);
const tls = { ca: 'certs/authority.crt', cert: 'certs/web.crt', key: 'certs/web.key' };
const ready = await fetch('http://' + host + ':7948/readyz');
const sql = await fetch('https://' + urlHost + ':8080/v3');
const client = await ClusterClient.connect({ clusterName: 'shop', tls, nodes: [host + ':7947'] });
console.log(ready.status, sql.status, (await client.query('SELECT 7')).rows[0][0]);
await client.stop();`;

it.for([
  ['10.0.0.5', '10.0.0.5'],
  ['fd00::5', '[fd00::5]'],
] as const)(
  'a pod at %s is reachable there, and through a port-forward',
  { timeout: packTimeoutMs },
  async ([podIp, podHost], { skip }) => {
    const reason = obstacle();
    skip(reason !== '', reason);
    const { directory } = await installPacked(commandPackages);
    const env = { ...environmentOf(podIp), NODE_EXTRA_CA_CERTS: 'certs/authority.crt' };
    const pod = await inNamespace(directory, env);
    await pod.run('ip', 'address', 'add', podIp, 'dev', 'lo');
    await pod.run(...clusterCommand, ...certsArguments);
    writeFileSync(join(directory, 'certs/sql.token'), 'secret');
    writeFileSync(join(directory, 'client.js'), client);
    const certificate = new X509Certificate(readFileSync(join(directory, 'certs/db-0.crt')));
    for (const name of [
      'db-sql',
      'db-sql.shop',
      'db-sql.shop.svc',
      'db-sql.shop.svc.cluster.local',
      'localhost',
    ])
      expect(certificate.checkHost(name)).toBe(name);
    const node = pod.start('node', [...clusterCommand, 'node']);
    await vi.waitFor(() => expect(node.output).toContain('serving SQL'), 60_000);
    // The kubelet forwards a port to localhost in the pod's namespace.
    for (const hosts of [
      ['127.0.0.1', '127.0.0.1'],
      [podHost, '127.0.0.1'],
    ])
      await vi.waitFor(
        async () => expect(await pod.run(process.execPath, 'client.js', ...hosts)).toBe('200 200 7\n'),
        60_000,
      );
  },
);

it('the headless Service has the SRV record of the settings reference', () => {
  // Kubernetes names it _<port name>._<protocol>.<service>, and the default protocol is TCP.
  expect(readFileSync(join(root, 'docs/reference/settings.md'), 'utf8')).toContain('dns+srv:_gossip._tcp.db');
  expect(manifest.split('---')[0]).toMatch(
    /name: db\n[^]*clusterIP: None[^]*- \{ name: gossip, port: 7946 \}/,
  );
});
