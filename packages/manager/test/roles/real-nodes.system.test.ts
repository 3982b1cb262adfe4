/** The methods that only real nodes have work at every role. `public-methods.system.test.ts` calls all others. */
import { formatAddress, silentLogger } from '@cluster/core';
import { KvDatabase } from '@cluster/transactions/testing';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ClusterNetworkManager, type CreateOptions } from '../../src/node.ts';
import { type CertificateAndKey, createAuthority, issueNodeCertificate } from '../../src/node/authority.ts';
import { roles, voters } from './every-role.ts';

const clusterName = 'roles';
const patient = { timeout: 100_000 };
const nodes = new Map<string, ClusterNetworkManager>();
let authority: CertificateAndKey;

const at = (id: string): ClusterNetworkManager => nodes.get(id)!;
const certify = (nodeId: string) => issueNodeCertificate(authority, { clusterName, nodeId });
const readiness = async (id: string): Promise<number> =>
  (await fetch(`http://${formatAddress(at(id).adminAddress!)}/readyz`)).status;

async function start(nodeId: string, options: Pick<CreateOptions, 'voters'>): Promise<void> {
  const manager = await ClusterNetworkManager.create({
    ...options,
    nodeId,
    clusterName,
    tls: await certify(nodeId),
    gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
    database: new KvDatabase(),
    inMemory: true,
    logger: silentLogger,
    admin: { bind: '127.0.0.1:0' },
    stallToleranceMs: 2000,
  });
  nodes.set(nodeId, manager);
  await manager.start();
  if (nodeId !== 'n1') await manager.joinCluster(formatAddress(at('n1').gossipAddress));
}

beforeAll(async () => {
  authority = await createAuthority();
  for (const id of voters) await start(id, { voters: { expect: 3 } });
  await vi.waitUntil(() => at('n1').leadership.status().voters.length === voters.length, patient);
  await start('spare', { voters: { expect: 3 } });
  await start('gateway', { voters: [...voters] });
  await start('learner', { voters: [] });
  await at('n1').addNode({ id: 'learner' }, { voter: false });
});
afterAll(() => Promise.all([...nodes.values()].map((node) => node.stop())));

describe.each(Object.entries(roles))('at a %s', (_role, id) => {
  it('adminAddress serves the probes, and holdReadiness() fails them until it is released', async () => {
    await vi.waitFor(async () => expect(await readiness(id)).toBe(200), patient);
    const release = at(id).holdReadiness('warming up');
    expect(await readiness(id)).toBe(503);
    release();
    await vi.waitFor(async () => expect(await readiness(id)).toBe(200), patient);
  });

  it('rotate() accepts its own new certificate, and rejects that of another node', async () => {
    await at(id).rotate(await certify(id));
    await expect(at(id).rotate(await certify('other'))).rejects.toMatchObject({
      code: 'TRANSPORT_IDENTITY_MISMATCH',
    });
    expect((await at(id).query(`ADD ${id} 1`)).rows).toEqual([[1]]);
  });
});
