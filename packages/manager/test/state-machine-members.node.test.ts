import { expect, it, vi } from 'vitest';
import type { StateMachine } from '../src/index.ts';
import { startNode } from './test-cluster.ts';

const stateMachine: StateMachine = {
  restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
  apply: ({ entries }, done) => done({ ok: true, value: entries.map(({ command }) => command) }),
};
const raft = { snapshotEntries: 4, logTailEntries: 1 };

it('a state machine takes snapshots through `snapshots`', async () => {
  const take = vi.fn<NonNullable<StateMachine['snapshots']>['take']>((done) =>
    done({ ok: true, value: { next: (give) => give({ ok: true, value: null }), close: () => undefined } }),
  );
  const manager = await startNode({
    raft,
    stateMachine: { ...stateMachine, snapshots: { take, install: vi.fn() } },
  });
  for (let i = 0; i < 10; i++) await manager.propose(Uint8Array.of(i));
  await expect.poll(() => take.mock.calls.length).toBeGreaterThan(0);
});

it('refuses `snapshots` that is not a snapshot port, instead of never compacting the log', async () => {
  const own: object = { snapshots: { snapshot: vi.fn(), restore: vi.fn() } };
  await expect(startNode({ stateMachine: { ...stateMachine, ...own } })).rejects.toThrow(
    'stateMachine.snapshots must be an object with take(), install()',
  );
});

it('a simple state machine may have an unrelated member `snapshots`', async () => {
  const simple = {
    snapshots: 0,
    apply: (command: Uint8Array) => command,
    snapshot: () => new Uint8Array(0),
    restore: () => undefined,
  };
  const manager = await startNode({ stateMachine: simple });
  expect([...(await manager.propose(Uint8Array.of(7))).result]).toEqual([7]);
});
