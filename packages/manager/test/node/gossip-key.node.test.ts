/** A manager's gossip is unencrypted only if its user says so. */
import { silentLogger } from '@cluster/core';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import { ClusterNetworkManager, type CreateOptions } from '@cluster/manager/node';
import { startSwim } from '@cluster/swim/node';
import { expect, it } from 'vitest';

const clusterName = 'shop';
const tls = await issueNodeCertificate(await createAuthority(), { clusterName, nodeId: 'n1' });
const gossipKeys = [Buffer.alloc(32, 7).toString('base64')];
const create = (options: CreateOptions): Promise<ClusterNetworkManager> =>
  ClusterNetworkManager.create({ clusterName, logger: silentLogger, ...options });

it.each<[string, CreateOptions]>([
  ['tls', { tls }],
  ['tls and an empty list of keys', { tls, gossipKeys: [] }],
  ['development certificates and an empty list of keys', { gossipKeys: [] }],
  ['tls, accepting plaintext', { tls, gossipPlaintext: 'accept' }],
])('a node without a gossip key is refused on loopback too: %s', async (_name, options) => {
  await expect(create(options)).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.stringMatching(/gossipKeys: a key is required.*gossipPlaintext/),
  });
});

it('an invalid key is not also reported as missing', async () => {
  await expect(create({ tls, gossipKeys: ['?'] })).rejects.toMatchObject({
    message: expect.not.stringContaining('a key is required'),
  });
});

it.each<[string, CreateOptions, boolean]>([
  ['development certificates', {}, false],
  ['a key', { tls, gossipKeys }, false],
  ['a key, accepting plaintext', { tls, gossipKeys, gossipPlaintext: 'accept' }, false],
  ['a key, sending plaintext', { tls, gossipKeys, gossipPlaintext: 'send' }, true],
  ['no key, sending plaintext', { tls, gossipPlaintext: 'send' }, true],
])(
  'a member without a key reads the tags only of a node that sends plaintext: %s',
  async (_name, options, isOpen) => {
    await using node = await create({ nodeId: 'n1', metadata: { role: 'billing' }, ...options });
    await node.start();
    await using other = await startSwim({ name: 'other', label: clusterName, logger: silentLogger });
    const joined = await other.join([node.gossipAddress]).catch(({ code }: { code: string }) => code);
    expect([joined, other.member('n1')?.tags['role']]).toEqual(
      isOpen ? [1, 'billing'] : ['SWIM_KEY_MISMATCH', undefined],
    );
  },
);
