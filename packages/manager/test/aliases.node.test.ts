import { expect, it, vi } from 'vitest';
import type { StateMachine } from '../src/index.ts';
import { startNode } from './test-cluster.ts';

const stateMachine: StateMachine = {
  restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
  apply: ({ entries }, done) => done({ ok: true, value: entries.map(({ command }) => command) }),
};
const raft = { snapshotEntries: 4, logTailEntries: 1 };

it.each(['snapshots', 'images'])('a state machine takes snapshots through `%s`', async (name) => {
  const take = vi.fn<NonNullable<StateMachine['snapshots']>['take']>((done) =>
    done({ ok: true, value: { next: (give) => give({ ok: true, value: null }), close: () => undefined } }),
  );
  const manager = await startNode({
    raft,
    stateMachine: { ...stateMachine, [name]: { take, install: vi.fn() } },
  });
  for (let i = 0; i < 10; i++) await manager.propose(Uint8Array.of(i));
  await expect.poll(() => take.mock.calls.length).toBeGreaterThan(0);
});

it('an unrelated member `snapshots` of a state machine is ignored', async () => {
  const own: object = { snapshots: ['monday'] };
  const log = vi.fn();
  const manager = await startNode({ raft, stateMachine: { ...stateMachine, ...own }, logger: { log } });
  for (let i = 0; i < 10; i++) expect([...(await manager.propose(Uint8Array.of(i))).result]).toEqual([i]);
  expect(JSON.stringify(log.mock.calls)).not.toContain('take');
});
