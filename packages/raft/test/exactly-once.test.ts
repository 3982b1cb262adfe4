import { setImmediate as nextTurn } from 'node:timers/promises';
import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { MemoryLogStorage, Raft, type RaftConfigInput } from '../src/index.ts';
import { ManualClock } from './support/clock.ts';
import { text, words } from './support/ledger.ts';
import { TestNetwork } from './support/network.ts';

const voters = ['a', 'b', 'c'];

async function startGroup(config: Partial<RaftConfigInput> = {}) {
  const clock = new ManualClock();
  const network = new TestNetwork(clock);
  const applied = voters.map((): string[] => []);
  const nodes = await Promise.all(
    voters.map((nodeId, seed) => {
      const stateMachine = {
        apply: (command: Uint8Array) => (applied[seed]?.push(words(command)), command),
        snapshot: () => text(''),
        restore: () => undefined,
      };
      const ports = { clock, channel: network.channel(nodeId), storage: new MemoryLogStorage(), seed };
      return Raft.start({ nodeId, voters, ...config }, { ...ports, stateMachine });
    }),
  );
  const run = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await nextTurn();
  };
  await run(2000);
  const leader = (): Raft | undefined => nodes.find((node) => node.status().role === 'leader');
  const follower = nodes.find((node) => node !== leader()) as Raft;
  return { network, applied, nodes, run, leader, follower };
}

describe('proposeExactlyOnce', () => {
  it('releases large results on every replica', async () => {
    const { nodes, run, follower } = await startGroup();
    const result = follower.proposeExactlyOnce(text('x'.repeat(70_000)));
    for (let i = 0; i < 50; i++) await run(20);
    // The session was opened by the entry before the command.
    const key = { clientId: (await result).index - 1, sequence: 1 };
    const states = nodes.map(({ replica: { core } }) => [
      core.sessionOwner(key.clientId),
      core.cachesResults(key),
    ]);
    expect(states).toEqual(nodes.map(() => ['', false]));
  });

  it.each([1, 2, 3])(
    'applies each command once through message loss and leader changes (seed %i)',
    async (seed) => {
      const { network, applied, nodes, run, leader } = await startGroup({
        sessionResultsMax: 4,
        proposalTimeoutMs: 600,
      });
      const prng = Prng.fromSeed(seed, 'loss');
      const commands = Array.from({ length: 90 }, (_, i) => `command ${i}`);
      const results: Promise<string>[] = [];
      const terms = new Set<number>();
      for (const [i, command] of commands.entries()) {
        const node = nodes[i % 3] as Raft;
        results.push(node.proposeExactlyOnce(text(command)).then(({ result }) => words(result)));
        terms.add(node.status().term);
        if (i % 15 !== 14) continue;
        const cut = leader()?.status().nodeId;
        network.filter = () => prng.float() > 0.3;
        await run(5);
        network.filter = (from, to) => from !== cut && to !== cut && prng.float() > 0.1;
        await run(1500);
      }
      network.filter = () => true;
      await run(10_000);
      expect(await Promise.all(results)).toEqual(commands);
      for (const list of applied) expect(list.toSorted()).toEqual(commands.toSorted());
      expect(terms.size).toBeGreaterThan(2);
    },
  );

  it('opens a new session when its idle one was evicted', async () => {
    const { run, follower, applied } = await startGroup({ sessionsMax: 2 });
    await Promise.all([follower.proposeExactlyOnce(text('x')), run(200)]);
    await Promise.all([follower.openSession(), follower.openSession(), run(200)]);
    await Promise.all([follower.proposeExactlyOnce(text('y')), run(200)]);
    expect(applied[0]).toEqual(['x', 'y']);
  });

  it('reports whether a command that timed out, was aborted or was stopped may have been applied', async () => {
    const { network, run, follower } = await startGroup({ sessionResultsMax: 3, pendingProposalsMax: 3 });
    await Promise.all([follower.proposeExactlyOnce(text('x')), run(200)]);
    network.filter = () => false;
    const controller = new AbortController();
    const three = [{ timeoutMs: 100 }, { signal: controller.signal }, {}];
    const errors = [{}, ...three.slice(0, 2), ...three, {}].map((options) =>
      follower.proposeExactlyOnce(text('y'), options).catch((error: unknown) => error),
    );
    await run(100);
    controller.abort();
    await follower.stop();
    expect(await Promise.all(errors)).toMatchObject([
      { code: 'RAFT_STOPPED', retry: 'unsafe' },
      { code: 'RAFT_TIMEOUT', retry: 'unsafe' },
      { code: 'RAFT_ABORTED', retry: 'unsafe' },
      { code: 'RAFT_NO_LEADER', retry: 'safe' },
      { code: 'RAFT_ABORTED', retry: 'safe' },
      { code: 'RAFT_STOPPED', stateChanged: false },
      { code: 'RAFT_BUSY', retry: 'safe' },
    ]);
  });

  it('rejects an oversized command without affecting the next one', async () => {
    const { run, follower } = await startGroup({ commandBytesMax: 1024, sessionResultsMax: 1 });
    const large = follower.proposeExactlyOnce(new Uint8Array(2000)).catch((error: unknown) => error);
    const [{ result }] = await Promise.all([follower.proposeExactlyOnce(text('x')), run(200)]);
    expect([await large, words(result)]).toMatchObject([
      { code: 'RAFT_COMMAND_TOO_LARGE', retry: 'useless' },
      'x',
    ]);
  });
});
