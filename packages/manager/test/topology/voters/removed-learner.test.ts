import { Raft } from '@cluster/raft';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it.each([
  ['gets a late message of the leader', false],
  ['hears of no leader', true],
])(
  'a learner that was replaced before it stored a committed log ID becomes a spare if it %s',
  async (_name, restarts) => {
    const cluster = new SimulatedCluster('n1', 'n2', 'n3', 'n4');
    const { world } = cluster;
    const config = { join: cluster.seeds('n1', 'n2'), voters: { expect: 3, replaceAfterMs: 2000 } };
    const start = Raft.start.bind(Raft);
    let replica: Raft | undefined;
    const spy = vi.spyOn(Raft, 'start').mockImplementation(async (...args) => {
      const raft = await start(...args);
      if (raft.status().nodeId === 'n3' && raft.status().groupId === 0) replica = raft;
      return raft;
    });
    onTestFinished(() => spy.mockRestore());
    const { names } = world.diskOf('n3');
    const hasStoredMembers = (): boolean =>
      names.files().some((path) => {
        const file = names.get(path);
        if (!path.startsWith('wal/') || typeof file !== 'object') return false;
        return Buffer.from(file.current.read(0, file.current.length)).includes('n2');
      });
    let hasFailed = false;
    world.onStep(() => {
      if (
        hasFailed ||
        replica?.status().configuration.learners.includes('n3') !== true ||
        !hasStoredMembers()
      )
        return;
      hasFailed = true;
      world.after(0, () => world.crash('n3', { keepsMemory: true }));
    });
    for (const name of ['n1', 'n2', 'n3']) await cluster.start(name, config);
    await cluster.until('n3 has failed', () => hasFailed);
    await cluster.start('n4', config);
    await cluster.until('n3 is replaced', () => cluster.voters('n1') === 'n1,n2,n4');
    // The leader's messages to n3 are queued in its process.
    if (restarts) {
      await cluster.start('n1');
      await cluster.untilReady('n1');
    }
    await cluster.start('n3');
    expect(replica?.status()).toMatchObject({ log: null, configuration: { learners: ['n3'] } });
    await world.pass(20_000);
    expect(replica?.status().leaderId).toBe(restarts ? null : 'n1');
    expect(await cluster.failing('n3')).toEqual({});
  },
);
