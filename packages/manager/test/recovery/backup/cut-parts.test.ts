import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { type CutOptions, tryCut } from '../../../src/recovery/backup/backup-cut.ts';
import { RemoteParts, type RemotePartsOptions } from '../../../src/recovery/backup/remote-parts.ts';
import type { CutStep, Finding } from '../../../src/network/messaging/backup-schemas.ts';
import { FakeMessenger } from '../../fakes.ts';

const include = (log: string): CutStep => ({ type: 'include', wanted: [{ group: 3, log }], isStale: true });
const pin: CutStep = { type: 'pin', label: { timeMs: 0, logs: 2, isOneCut: true } };

/** A part that node `a` has opened on the host of shard 3, whose log ID is `first`. */
function remotePart() {
  const clock = new ManualClock();
  async function* snapshot(): AsyncGenerator<Uint8Array> {
    try {
      yield Uint8Array.of(1);
    } finally {
      host.openFiles--;
    }
  }
  const log = {
    position: () => ({ standing: 'voter' }),
    status: () => ({ log: 'first' }),
    backup: async ({ onPinned }: { readonly onPinned: () => void }) => {
      host.openFiles++;
      onPinned();
      return snapshot();
    },
  };
  const host: { openFiles: number; replica: object } = { openFiles: 0, replica: { group: 3, log } };
  const partsOf = (nodeId: string, messenger: FakeMessenger): RemoteParts =>
    new RemoteParts({
      context: { clock, wallClock: clock, nodeId, config: { attemptTimeoutMs: 2000 } },
      messenger,
      replicas: { of: () => host.replica },
    } as unknown as RemotePartsOptions);
  const [a, b] = [new FakeMessenger(), new FakeMessenger()];
  a.requestPlan = async (_to, type, bytes) =>
    (await b.handlers.get(type)?.(bytes, { from: 'a' } as never)) as Uint8Array;
  const [coordinator, server] = [partsOf('a', a), partsOf('b', b)];
  return { clock, coordinator, host, server, part: coordinator.open('b', undefined) };
}

it('keeps a snapshot while the node of the backup lives, and releases it a minute after its death', async () => {
  const { clock, coordinator, host, part, server } = remotePart();
  await part.perform(include('first'));
  await part.perform(pin);
  await clock.advance(600_000);
  expect([host.openFiles, server.isServing]).toEqual([1, true]);
  coordinator.stop();
  await clock.advance(61_000);
  expect([host.openFiles, server.isServing]).toEqual([0, false]);
});

it('refuses a replica of another generation, and one that was replaced during the cut', async () => {
  const { host, part } = remotePart();
  expect(await part.perform(include('second'))).toMatchObject([
    { problem: 'has a replica of another generation' },
  ]);
  await part.perform(include('first'));
  host.replica = { ...host.replica };
  expect(await part.perform(pin)).toMatchObject([{ problem: 'has closed its replica' }]);
  await part.close();
  expect(host.openFiles).toBe(0);
});

/** Cuts two shards in which a transaction is prepared, and commits just after its decision was first read. */
async function cutWith(holderAt: (step: CutStep) => string): Promise<readonly string[] | null> {
  const clock = new ManualClock();
  const state = { reads: 0, outcomes: [] as string[] };
  const perform = async (step: CutStep): Promise<Finding[]> => {
    if (step.type === 'seal') state.outcomes = step.outcomes.map(({ outcome }) => outcome);
    return [3, 4].map((group) => ({
      group,
      holder: { id: holderAt(step), isPrepared: true },
      problem: null,
    }));
  };
  const outcomeOf = async (): Promise<string> => (state.reads++ === 0 ? 'aborted' : 'committed');
  const options = {
    clock,
    logs: 3,
    databases: [3, 4].map((group) => ({ group, database: { transactions: {} } })),
    setGates: async () => undefined,
    sources: { perform, close: async () => undefined },
    transactions: { lockId: () => 'backup', outcomeOf },
  };
  const isCut = tryCut(options as unknown as CutOptions, 0);
  await clock.advance(200);
  return (await isCut) ? state.outcomes : null;
}

it('gives a transaction that is decided during the cut one outcome in all its shards', async () => {
  expect(await cutWith(() => 't1')).toEqual(['aborted', 'aborted']);
});

it.each(['confirm', 'pin'])('discards a cut if the step %s finds another lock holder', async (moved) => {
  expect(await cutWith(({ type }) => (type === moved ? 't2' : 't1'))).toBeNull();
});
