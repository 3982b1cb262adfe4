/** The service: promises, signals, iteration. */
import { describe, expect, it } from 'vitest';
import { MemoryLogStorage, Raft, type RaftConfigInput, type RaftEvent } from '../src/index.ts';
import { ManualClock } from './support/clock.ts';
import { Ledger, text, words } from './support/ledger.ts';
import { TestNetwork } from './support/network.ts';

async function startAlone(
  config: Partial<RaftConfigInput> = {},
): Promise<{ raft: Raft; clock: ManualClock; ledger: Ledger; closed: () => number }> {
  const clock = new ManualClock();
  const ledger = new Ledger();
  let closes = 0;
  const ports = {
    clock,
    channel: new TestNetwork(clock).channel('a'),
    storage: new MemoryLogStorage(),
    stateMachine: ledger,
    seed: 1,
  };
  const raft = await Raft.start({ nodeId: 'a', voters: ['a'], ...config }, ports, async () => {
    closes++;
  });
  return { raft, clock, ledger, closed: () => closes };
}

describe('the service', () => {
  it('resolves with a command’s position and result, a session’s id and a barrier’s index', async () => {
    const { raft, clock } = await startAlone();
    clock.advance(600);
    const { index, term, result } = await raft.propose(text('x'));
    expect([index, term, words(result)]).toEqual([2, 1, '1']);
    const clientId = await raft.openSession();
    expect(clientId).toBe(3);
    const first = await raft.propose(text('y'), { session: { clientId, sequence: 1 } });
    const again = await raft.propose(text('y'), { session: { clientId, sequence: 1 } });
    expect([words(first.result), words(again.result)]).toEqual(['2', '2']);
    expect(await raft.barrier()).toBe(6);
    expect(raft.status()).toMatchObject({ role: 'leader', appliedIndex: 6 });
  });

  it('returns a session command’s original result on retry, even if the caller mutated it', async () => {
    const { raft, clock } = await startAlone();
    clock.advance(600);
    const session = { clientId: await raft.openSession(), sequence: 1 };
    const propose = async (): Promise<Uint8Array> => (await raft.propose(text('x'), { session })).result;
    (await propose()).fill(0);
    structuredClone(null, { transfer: [(await propose()).buffer as ArrayBuffer] });
    expect(words(await propose())).toBe('1');
  });

  it('rejects an invalid argument before any side effect', async () => {
    const { raft, clock } = await startAlone();
    clock.advance(600);
    const before = raft.status();
    const wrong = async (call: Promise<unknown>, message: string): Promise<void> => {
      await expect(call).rejects.toMatchObject({
        code: 'RAFT_ARGUMENT_INVALID',
        message: expect.stringContaining(message),
      });
    };
    await wrong(raft.propose('x' as never), 'propose(command) must be a Uint8Array (it is "x")');
    await wrong(raft.propose(text('x'), null as never), 'propose(options) must be an object');
    await wrong(raft.openSession({ owner: 7 as never }), 'openSession(options.owner) must be a string');
    await wrong(raft.barrier({ timeoutMS: 5 } as never), 'did you mean "timeoutMs"?');
    await wrong(raft.read({ consistency: 'Lease' as never }), 'did you mean "lease"?');
    await wrong(raft.snapshot({ signal: 1 as never }), 'must be an AbortSignal');
    await wrong(raft.transferLeadership(undefined as never), 'transferLeadership(to)');
    await wrong(raft.changeMembers('b' as never), 'changeMembers(changes) must be an array');
    const member = { nodeId: 'b', becomes: 'remove' } as never;
    await wrong(raft.changeMembers([member]), '`becomes` is "voter", "learner", "staged" or "removed"');
    await wrong(raft.changeMembers([], { transition: 'now' as never }), 'changeMembers(options.transition)');
    expect(raft.status()).toEqual(before);
  });

  it('resolves a read with a locally applied index, without writing to the log', async () => {
    const { raft, clock } = await startAlone();
    clock.advance(600);
    await raft.propose(text('x'));
    expect(await Promise.all([raft.read(), raft.read()])).toEqual([2, 2]);
    expect(raft.status()).toMatchObject({ lastIndex: 2, appliedIndex: 2 });
  });

  it('returns each applied command once, from any index still in the log', async () => {
    const { raft, clock } = await startAlone();
    clock.advance(600);
    const clientId = await raft.openSession();
    const session = { clientId, sequence: 1 };
    const first = await raft.propose(text('a'), { session });
    // A duplicate, and one that its session refuses: both are in the log, and neither was applied.
    await raft.propose(text('a'), { session });
    await raft.propose(text('b'), { session: { clientId: 99, sequence: 1 } }).catch(() => undefined);
    const last = await raft.propose(text('c'));
    const read = (fromIndex: number, bytesMax?: number): unknown => {
      const { commands, nextIndex } = raft.applied(fromIndex, bytesMax === undefined ? {} : { bytesMax });
      return [commands.map(({ index, command }) => [index, words(command)]), nextIndex];
    };
    const all = [
      [first.index, 'a'],
      [last.index, 'c'],
    ];
    expect(read(1)).toEqual([all, last.index + 1]);
    expect(read(first.index + 1)).toEqual([all.slice(1), last.index + 1]);
    expect(read(1, 1)).toEqual([all.slice(0, 1), last.index]);
    expect(read(last.index + 1)).toEqual([[], last.index + 1]);
    expect(raft.applied(1).commands[0]).toMatchObject({ term: 1, session });
    expect(() => raft.applied(0)).toThrow(expect.objectContaining({ code: 'RAFT_ARGUMENT_INVALID' }));
  });

  it('rejects a read that finds no leader, is aborted, exceeds the limit or comes too late', async () => {
    const { raft, clock } = await startAlone({ voters: ['a', 'b'], pendingProposalsMax: 2 });
    const codeOf = (read: Promise<number>): Promise<unknown> =>
      read.then(
        () => 'read',
        ({ code, retry }: { code: string; retry: string }) => `${code} ${retry}`,
      );
    const abort = new AbortController();
    const late = codeOf(raft.read({ timeoutMs: 100 }));
    const aborted = codeOf(raft.read({ signal: abort.signal }));
    expect(await codeOf(raft.read())).toBe('RAFT_BUSY safe');
    abort.abort();
    expect(await aborted).toBe('RAFT_ABORTED safe');
    clock.advance(200);
    expect(await late).toBe('RAFT_TIMEOUT safe');
    const cut = codeOf(raft.read());
    await raft.stop();
    expect(await cut).toBe('RAFT_STOPPED safe');
    expect(await codeOf(raft.read())).toBe('RAFT_STOPPED safe');
  });

  it('reports why a leadership transfer failed', async () => {
    const { raft, clock } = await startAlone();
    const codeOf = (transfer: Promise<void>): Promise<unknown> =>
      transfer.then(
        () => 'done',
        ({ code }: { code: string }) => code,
      );
    expect(await codeOf(raft.transferLeadership('a'))).toBe('RAFT_NOT_LEADER');
    clock.advance(600);
    expect(await codeOf(raft.transferLeadership('a'))).toBe('done');
    expect(await codeOf(raft.transferLeadership('b'))).toBe('RAFT_TRANSFER_TARGET_UNKNOWN');
    await raft.stop();
    expect(await codeOf(raft.transferLeadership('a'))).toBe('RAFT_STOPPED');
  });

  it('rejects with the cause of the failure', async () => {
    const { raft } = await startAlone({ commandBytesMax: 1024 });
    await expect(raft.propose(new Uint8Array(2000))).rejects.toMatchObject({
      code: 'RAFT_COMMAND_TOO_LARGE',
      fault: 'caller',
    });
    await expect(Raft.start({ nodeId: 'a', voters: ['b'] }, {} as never)).rejects.toMatchObject({
      code: 'RAFT_CONFIG_INVALID',
    });
  });

  it('cancels a call when its signal aborts or has already aborted', async () => {
    const { raft } = await startAlone();
    const controller = new AbortController();
    const waiting = raft.propose(text('x'), { signal: controller.signal });
    controller.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'RAFT_ABORTED', retry: 'safe' });
    await expect(raft.barrier({ signal: controller.signal })).rejects.toMatchObject({ code: 'RAFT_ABORTED' });
    await expect(raft.openSession({ signal: controller.signal })).rejects.toMatchObject({
      code: 'RAFT_ABORTED',
    });
  });

  it('rejects a call after its timeout', async () => {
    const { raft, clock } = await startAlone({ voters: ['a', 'b'] });
    const calls = [
      raft.propose(text('x'), { timeoutMs: 100 }),
      raft.barrier({ timeoutMs: 100 }),
      raft.openSession({ timeoutMs: 100 }),
    ];
    clock.advance(200);
    for (const call of calls)
      await expect(call).rejects.toMatchObject({ code: 'RAFT_NO_LEADER', retry: 'safe' });
  });

  it('emits events to every subscriber, and ends the streams when it stops', async () => {
    const { raft, clock, closed } = await startAlone();
    const seen: RaftEvent[] = [];
    const reading = (async () => {
      for await (const event of raft.events()) seen.push(event);
    })();
    clock.advance(600);
    await raft.stop();
    await raft.stop();
    await reading;
    expect(seen.map(({ type }) => type)).toEqual(['RoleChanged', 'RoleChanged', 'LeaderChanged']);
    expect(closed()).toBe(1);
    await expect(raft.propose(text('x'))).rejects.toMatchObject({ code: 'RAFT_STOPPED' });
  });

  it('ends in-flight calls when it is disposed', async () => {
    const { raft } = await startAlone();
    const waiting = raft.propose(text('x'));
    await raft[Symbol.asyncDispose]();
    await expect(waiting).rejects.toMatchObject({ code: 'RAFT_STOPPED' });
  });
});
