// What `create()` reads from `secrets`, infers, and reports.
import { randomBytes } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ClusterError, silentLogger } from '@cluster/core';
import { rejection } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ConfigProblems } from '../../src/base/config-problems.ts';
import { parseManagerConfig } from '../../src/base/config.ts';
import { ClusterNetworkManager, type CreateOptions } from '../../src/node.ts';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '../../src/node/authority.ts';
import { withSecrets } from '../../src/node/secrets.ts';

const authority = await createAuthority();
const clusterName = 'shop';

/** A directory as `cluster certs` writes it, with these nodes and one client. */
async function secretsOf(...nodeIds: readonly string[]): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'secrets-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const save = (name: string, { cert, key }: typeof authority): void => {
    writeFileSync(join(directory, `${name}.crt`), cert);
    writeFileSync(join(directory, `${name}.key`), key);
  };
  save('authority', authority);
  save('web', await issueClientCertificate(authority, { clusterName, clientId: 'web' }));
  for (const nodeId of nodeIds) save(nodeId, await issueNodeCertificate(authority, { clusterName, nodeId }));
  writeFileSync(join(directory, 'gossip.key'), `${randomBytes(32).toString('base64')}\n`);
  return directory;
}

const create = (options: object): Promise<ClusterNetworkManager> =>
  ClusterNetworkManager.create({ logger: silentLogger, ...(options as CreateOptions) });

const refusal = async (options: object): Promise<string> => {
  const { code, message } = (await rejection(create(options))) as ClusterError;
  return `${code} ${message}`;
};

describe('`secrets`', () => {
  it('provides the identity of the only node, also through the symlinks of a Kubernetes volume', async () => {
    const secrets = await secretsOf('n1');
    const files = readdirSync(secrets);
    mkdirSync(join(secrets, '..data'));
    for (const file of files) {
      renameSync(join(secrets, file), join(secrets, '..data', file));
      symlinkSync(join('..data', file), join(secrets, file));
    }
    await using node = await create({ secrets });
    await node.start();
    expect(node.nodeId).toBe('n1');
  });

  it('chooses among several nodes by `nodeId`, the address or the host name, and otherwise refuses', async () => {
    const [host = ''] = hostname().split('.');
    const secrets = await secretsOf('n1', '127.0.0.2');
    expect((await create({ secrets, nodeId: 'n1' })).nodeId).toBe('n1');
    expect((await create({ secrets, bind: '127.0.0.2:0' })).nodeId).toBe('127.0.0.2');
    expect((await create({ secrets: await secretsOf('other-node', host) })).nodeId).toBe(host);
    expect(await refusal({ secrets })).toMatch(/^MANAGER_CONFIG_INVALID .* 127.0.0.2, n1: set `nodeId`/);
    expect(await refusal({ secrets, nodeId: 'web' })).toMatch(/no certificate with a key for node web/);
  });

  it.each<[object, object]>([
    [{ bind: '127.0.0.1:7000' }, { bind: { host: '127.0.0.1', port: 7001 } }],
    [
      { bind: '0.0.0.0:7000', advertise: '192.0.2.1:9000' },
      { bind: { host: '0.0.0.0', port: 7001 }, advertise: { host: '192.0.2.1', port: 9001 } },
    ],
    [
      { bind: '127.0.0.1:7000', transport: { bind: '127.0.0.1:80' } },
      { bind: { host: '127.0.0.1', port: 80 } },
    ],
    [{ bind: '127.0.0.1:0' }, {}],
  ])('places the transport of %j', async (given, transport) => {
    const config = await withSecrets(await secretsOf('n1'), parseManagerConfig(given), new ConfigProblems());
    expect(config.transport).toEqual(transport);
  });

  it('never runs without the gossip key, or with a certificate of another cluster', async () => {
    const secrets = await secretsOf('n1');
    expect(await refusal({ secrets, clusterName: 'other' })).toMatch(/^TRANSPORT_CLUSTER_MISMATCH/);
    writeFileSync(join(secrets, 'gossip.key'), '\n');
    expect(await refusal({ secrets })).toMatch(/^MANAGER_CERTIFICATE_UNREADABLE .*gossip.key is empty/);
    expect(await refusal({ secrets: join(secrets, 'none') })).toMatch(
      /^MANAGER_CERTIFICATE_UNREADABLE .*ENOENT/,
    );
  });
});

describe('create()', () => {
  it('takes certificates and the gossip key as they are read from their files', async () => {
    const secrets = await secretsOf('n1');
    const [ca, cert, key, gossipKey] = ['authority.crt', 'n1.crt', 'n1.key', 'gossip.key'].map((file) =>
      readFileSync(join(secrets, file)),
    );
    await using node = await create({ clusterName, tls: { ca, cert, key }, gossipKeys: [gossipKey] });
    await node.start();
    await node.rotate({ ca: [ca], cert, key } as never);
    expect(node.nodeId).toBe('n1');
    expect(await refusal({ tls: { ca, cert, key: Uint8Array.of(1) } })).toMatch(
      /^MANAGER_CONFIG_INVALID .*tls.key: must be a string/,
    );
    expect(await refusal({ gossipKeys: gossipKey })).toMatch(
      /^MANAGER_CONFIG_INVALID .*gossipKeys: must be an array/,
    );
  });

  it('reports all problems together, under the code of the first', async () => {
    const message = await refusal({
      bind: '192.0.2.1:7000',
      joinTimeoutMs: 'long',
      voter: [],
      quorum: {},
      raft: { heartbeat: 1 },
      health: { fall: 0 },
      gossipKeys: ['c2hvcnQ='],
    });
    expect(message).toMatch(/^MANAGER_CONFIG_INVALID /);
    for (const part of [
      'joinTimeoutMs',
      '"voters"?',
      'quorum: requires voters',
      'In `raft`',
      'In `health`',
      'TLS certificate is required',
      'key',
    ])
      expect(message).toContain(part);
    expect(await refusal({ raft: { heartbeat: 1 }, bind: '192.0.2.1:7000' })).toMatch(
      /^RAFT_CONFIG_INVALID .*TLS/,
    );
  });

  it('reports one problem of the certificate or the gossip key, and two together', async () => {
    const tls = await issueNodeCertificate(authority, { clusterName, nodeId: 'n1' });
    expect(await refusal({ tls, gossipPlaintext: 'send' })).toMatch(/^TRANSPORT_CLUSTER_MISMATCH /);
    expect(await refusal({ tls, clusterName, gossipKeys: ['c2hvcnQ='] })).toMatch(/^SWIM_KEY_INVALID /);
    expect(await refusal({ tls, gossipKeys: ['c2hvcnQ='] })).toMatch(
      /^SWIM_KEY_INVALID .*\(1\) Gossip key .*\(2\) tls.cert belongs to cluster/,
    );
  });
});
