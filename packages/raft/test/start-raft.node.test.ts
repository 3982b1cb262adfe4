/** `startRaft` with a simple state machine, a channel over a transport, and the conventions of all start functions. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { decodeTrace, type Logger } from '@cluster/core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { channelOver, type ChannelTransport, type Raft, type SimpleStateMachine } from '../src/index.ts';
import { startRaft, type StartRaftOptions } from '../src/node.ts';
import { text, words } from './support/ledger.ts';
import { directory, transports } from './support/node-fixtures.ts';

const wait = { timeoutMs: 30_000 };

/** A list of words. The result of a command is the length of the list. */
function wordList(isAsync = false): SimpleStateMachine & { list: string[] } {
  const run = <T>(work: () => T): T | Promise<T> => (isAsync ? setImmediate().then(work) : work());
  return {
    list: [],
    apply(command) {
      return run(() => text(String(this.list.push(words(command)))));
    },
    snapshot() {
      return run(() => text(JSON.stringify(this.list)));
    },
    restore(bytes) {
      return run(() => (this.list = JSON.parse(words(bytes)) as string[]));
    },
  };
}

async function start(options: Partial<StartRaftOptions>): Promise<Raft> {
  const dataDir = options.dataDir ?? directory();
  const raft = await startRaft({ nodeId: 'a', voters: ['a'], stateMachine: wordList(), ...options, dataDir });
  onTestFinished(() => raft.stop());
  return raft;
}

it.each(['propose', 'proposeExactlyOnce'] as const)(
  '%s() is not affected if its caller reuses the buffer',
  async (call) => {
    const dataDir = directory();
    const [live, replayed] = [wordList(), wordList()];
    const raft = await start({ dataDir, stateMachine: live });
    const buffer = Buffer.from('a');
    const proposed = raft[call](buffer, wait);
    buffer.write('b');
    await proposed;
    expect(raft.applied(1).commands.map(({ command }) => command)).toStrictEqual([Uint8Array.of(97)]);
    await raft.stop();
    await start({ dataDir, stateMachine: replayed });
    expect([live.list, replayed.list]).toEqual([['a'], ['a']]);
  },
);

describe('a sole voter that replays its log', () => {
  async function written(): Promise<string> {
    const dataDir = directory();
    const raft = await start({ dataDir });
    await raft.propose(text('a'), wait);
    await raft.stop();
    return dataDir;
  }

  it('fails to start if apply() throws, and releases its directory', async () => {
    const dataDir = await written();
    const stateMachine = { ...wordList(), apply: () => Promise.reject(new Error('no such column')) };
    await expect(start({ dataDir, stateMachine })).rejects.toThrow('no such column');
    expect((await start({ dataDir })).status().role).toBe('leader');
  });

  it('is aborted by its signal, and releases its directory', async () => {
    const dataDir = await written();
    const controller = new AbortController();
    const stateMachine = { ...wordList(), apply: () => new Promise<void>(() => controller.abort()) };
    await expect(start({ dataDir, stateMachine, signal: controller.signal })).rejects.toMatchObject({
      code: 'RAFT_ABORTED',
    });
    expect((await start({ dataDir })).status().role).toBe('leader');
  });
});

describe.each([
  ['synchronous', false],
  ['async', true],
])('a %s simple state machine', (_, isAsync) => {
  it('is rebuilt from snapshot and log, and its sessions are kept for it', async () => {
    const dataDir = directory();
    const first = await start({ dataDir, stateMachine: wordList(isAsync) });
    const clientId = await first.openSession();
    const write = async (raft: Raft, sequence: number): Promise<string> =>
      words((await raft.propose(text(`w${sequence}`), { session: { clientId, sequence }, ...wait })).result);
    await write(first, 1);
    await first.snapshot();
    await write(first, 2);
    await first.stop();

    const stateMachine = wordList(isAsync);
    const second = await start({ dataDir, stateMachine });
    expect(await Promise.all([1, 2, 3].map((sequence) => write(second, sequence)))).toEqual(['1', '2', '3']);
    expect(stateMachine.list).toEqual(['w1', 'w2', 'w3']);
  });

  it('of a sole voter has the whole log when startRaft resolves', async () => {
    const dataDir = directory();
    const first = await start({ dataDir, stateMachine: wordList(isAsync) });
    for (const word of ['a', 'b', 'c']) await first.propose(text(word), wait);
    await first.stop();
    const stateMachine = wordList(isAsync);
    await start({ dataDir, stateMachine });
    expect(stateMachine.list).toEqual(['a', 'b', 'c']);
  });

  it('reaches a new member by a snapshot of several chunks, under load and across its restart', async () => {
    const transportOf = transports();
    const [a, b] = [wordList(isAsync), wordList(isAsync)];
    const leader = await start({
      stateMachine: a,
      channel: channelOver(transportOf('a')),
      logTailEntries: 0,
    });
    for (let at = 0; at < 3; at++) await leader.propose(text('x'.repeat(500_000)), wait);
    await leader.snapshot();
    const joining = { nodeId: 'b', voters: [], dataDir: directory(), channel: channelOver(transportOf('b')) };
    const before = await start(joining);
    const writes = Array.from({ length: 50 }, (_, at) => leader.propose(text(String(at)), wait));
    await leader.changeMembers([{ nodeId: 'b', becomes: 'learner' }], wait);
    await before.read(wait);
    await before.stop();
    const after = await start({ ...joining, stateMachine: b });
    await Promise.all([...writes, after.propose(text('last'), wait)]);
    await after.read(wait);
    expect(after.status().snapshot?.bytes).toBeGreaterThan(1_500_000);
    expect([b.list.length, b.list.join() === a.list.join()]).toEqual([54, true]);
  });
});

describe('a simple state machine', () => {
  it.each<[string, () => unknown, string]>([
    ['rejects', () => Promise.reject(new Error('no such key')), 'in apply() of entry 2: no such key.'],
    ['returns a string', () => 'ok', 'in apply() of entry 2: it must return a Uint8Array, not string.'],
  ])('stops the replica when apply() %s', async (_, apply, message) => {
    const raft = await start({ stateMachine: { ...wordList(), apply: apply as never } });
    await expect(raft.propose(text('x'))).rejects.toThrow(message);
  });

  it('only fails the snapshot when snapshot() rejects', async () => {
    const raft = await start({
      stateMachine: { ...wordList(), snapshot: () => Promise.reject(new Error('busy')) },
    });
    await raft.propose(text('x'));
    await expect(raft.snapshot()).rejects.toThrow('in snapshot(): busy.');
    expect(words((await raft.propose(text('y'))).result)).toBe('2');
  });

  it('gets no further command after stop()', async () => {
    let release = (): void => undefined;
    const apply = vi.fn(() => new Promise<void>((resolve) => (release = resolve)));
    const raft = await start({ stateMachine: { ...wordList(), apply } });
    const writes = Promise.allSettled(['x', 'y'].map((word) => raft.propose(text(word))));
    await expect.poll(() => apply).toHaveBeenCalled();
    await raft.stop();
    release();
    await writes;
    await setImmediate();
    expect(apply).toHaveBeenCalledOnce();
  });

  it('may also be passed with the ports', async () => {
    const ports = { channel: channelOver(transports()('a')), stateMachine: wordList() };
    await using raft = await startRaft({ nodeId: 'a', voters: ['a'], dataDir: directory() }, ports);
    expect(words((await raft.propose(text('x'))).result)).toBe('1');
  });
});

describe('startRaft', () => {
  it('requires a channel when there are other voters', async () => {
    await expect(start({ voters: ['a', 'b'] })).rejects.toMatchObject({
      code: 'RAFT_ARGUMENT_INVALID',
      message: expect.stringContaining('channel') as string,
    });
  });

  it('requires all three methods of the state machine', async () => {
    const stateMachine = { apply: () => undefined, restore: () => undefined } as never;
    await expect(start({ stateMachine })).rejects.toThrow('with apply(), snapshot(), restore()');
  });

  it('rejects when its signal is aborted, stops when it aborts later, and releases the directory', async () => {
    const dataDir = directory();
    await expect(start({ dataDir, signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'RAFT_ABORTED',
    });
    const controller = new AbortController();
    const raft = await start({ dataDir, signal: controller.signal });
    controller.abort();
    await expect(raft.propose(text('x'))).rejects.toMatchObject({ code: 'RAFT_STOPPED' });
    await raft.stop();
    await start({ dataDir });
  });

  it('records a trace on request, without the commands', async () => {
    await expect((await start({})).dumpTrace()).rejects.toMatchObject({ code: 'TRACE_DISABLED' });
    const raft = await start({ inspect: true });
    expect(raft.inspectUrl).toContain('127.0.0.1');
    await raft.propose(text('top secret!!'));
    const trace = readFileSync(await raft.dumpTrace(join(directory(), 'a.cltrace')), 'utf8');
    expect(decodeTrace(trace).records.length).toBeGreaterThan(5);
    const secret = Buffer.from('top secret!!').toString('base64');
    expect([
      trace.includes(secret),
      (await raft.dumpTrace(undefined, { values: true })).includes(secret),
    ]).toEqual([false, true]);
    await raft.stop();
    expect(raft.inspectUrl).toBeNull();
  });
});

it('channelOver reports lost connections only if the transport has events', () => {
  expect(channelOver(transports()('a'))).not.toHaveProperty('onPeerLost');
  let publish: Parameters<NonNullable<ChannelTransport['onEvent']>>[0] = () => undefined;
  const lost: string[] = [];
  channelOver({ ...transports()('a'), onEvent: (listener) => (publish = listener) }).onPeerLost?.((peer) =>
    lost.push(peer),
  );
  publish({ type: 'up', peer: 'b' });
  publish({ type: 'down', peer: 'c' });
  expect(lost).toEqual(['c']);
});

describe('a single voter', () => {
  it('keeps committing after a misspelt voter is staged, undoes that, and promotes the right one', async () => {
    const transportOf = transports();
    const a = await start({ channel: channelOver(transportOf('a')) });
    await start({ nodeId: 'b', voters: [], channel: channelOver(transportOf('b')) });
    await a.propose(text('first'), wait);
    await a.changeMembers([{ nodeId: 'bb', becomes: 'staged' }], wait);
    await a.propose(text('second'), wait);
    await a.changeMembers([{ nodeId: 'bb', becomes: 'removed' }], wait);
    await a.changeMembers([{ nodeId: 'b', becomes: 'staged' }], wait);
    await expect.poll(() => a.status().voters).toHaveLength(2);
    expect(a.status().configuration).toMatchObject({ voters: ['a', 'b'], learners: [] });
  });

  it('logs its election', async () => {
    const log = vi.fn<Logger['log']>();
    await (await start({ logger: { log } })).propose(text('first'), wait);
    const elected = expect.objectContaining({ leaderId: 'a', term: 1 }) as unknown;
    expect(log).toHaveBeenCalledWith('info', 'Raft leader elected', elected);
  });
});
