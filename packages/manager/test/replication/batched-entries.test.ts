import { decode, encode, failure, ManualClock, rejection, settle } from '@cluster/sim/testing';
import type { WriteSharing } from '@cluster/transactions';
import { expect, test } from 'vitest';
import type { Committed } from '../../src/replication/ports.ts';
import { Deadline } from '../../src/base/deadline.ts';
import { EntryBatcher } from '../../src/replication/proposals/batched-entries.ts';

const sharing: WriteSharing = {
  mayShare: (command) => !decode(command).startsWith('alone'),
  join: (commands) => encode(commands.map((command) => decode(command)).join(' ')),
  split: (result) => decode(result).split(' ').map(encode),
};

function setUp() {
  const clock = new ManualClock();
  const entries: {
    readonly text: string;
    readonly done: () => void;
    readonly fail: (code: string) => void;
  }[] = [];
  const propose = (command: Uint8Array): Promise<Committed> =>
    new Promise((resolve, reject) => {
      const text = decode(command);
      const done = (): void =>
        resolve({ index: entries.length, term: 1, result: encode(text.toUpperCase()) });
      entries.push({ text, done, fail: (code) => reject(failure(code, 'useless')) });
    });
  const shared = new EntryBatcher({
    clock,
    afterTurn: (run) => void clock.setTimer(0, run),
    sharing,
    propose,
  });
  const write = async (text: string, timeoutMs = 1000): Promise<string> =>
    decode((await shared.propose(encode(text), new Deadline(clock, timeoutMs, undefined))).result);
  return { clock, entries, write };
}

test('writes that arrive while entries are in flight share the next entry, and each gets its own result', async () => {
  const { entries, write } = setUp();
  const first = write('a');
  await settle();
  expect(entries.map(({ text }) => text)).toEqual(['a']);
  const others = ['b', 'c', 'd'].map((text) => write(text));
  const alone = write('alone');
  await settle();
  expect(entries.map(({ text }) => text)).toEqual(['a', 'alone', 'b c d']);
  for (const { done } of entries) done();
  expect(await Promise.all([first, alone, ...others])).toEqual(['A', 'ALONE', 'B', 'C', 'D']);
});

test('writes that start in the same tick share an entry, even when none is in flight', async () => {
  const { entries, write } = setUp();
  const all = ['a', 'b', 'c'].map((text) => write(text));
  await settle();
  expect(entries.map(({ text }) => text)).toEqual(['a b c']);
  entries[0]?.done();
  expect(await Promise.all(all)).toEqual(['A', 'B', 'C']);
});

test('an unbatched write fails with the error of its entry', async () => {
  const { clock, entries, write } = setUp();
  const lone = rejection(write('a', 50));
  await clock.advance(60);
  entries[0]?.fail('RAFT_NO_LEADER');
  expect(await lone).toMatchObject({ code: 'RAFT_NO_LEADER' });
});

test('at most four entries are in flight, and the next one takes up to 128 writes', async () => {
  const { clock, entries, write } = setUp();
  for (const text of ['a', 'b', 'c', 'd']) {
    void write(text);
    await settle();
  }
  const all = Array.from({ length: 200 }, (_, i) => write(`w${i}`));
  await settle();
  expect(entries).toHaveLength(4);
  entries[0]?.done();
  await settle();
  entries[1]?.done();
  await settle();
  expect(entries.slice(4).map(({ text }) => text.split(' ').length)).toEqual([128, 72]);
  for (const { done } of entries) done();
  await clock.advance(10);
  expect(await Promise.all(all)).toEqual(Array.from({ length: 200 }, (_, i) => `W${i}`));
});

test('each write keeps its deadline, and one that was never sent reports that it was not applied', async () => {
  const { clock, entries, write } = setUp();
  for (const text of ['a', 'b', 'c', 'd']) {
    void write(text);
    await settle();
  }
  const [short, long] = [rejection(write('short', 50)), write('long')];
  await clock.advance(60);
  expect(await short).toMatchObject({ code: 'MANAGER_QUERY_TIMEOUT', retry: 'safe' });
  entries[0]?.done();
  await settle();
  expect(entries.at(-1)?.text).toBe('long');

  const [sent, other] = [rejection(write('sent', 50)), write('other')];
  entries[1]?.done();
  await settle();
  expect(entries.at(-1)?.text).toBe('sent other');
  await clock.advance(60);
  expect(await sent).toMatchObject({ code: 'MANAGER_QUERY_TIMEOUT', retry: 'unsafe' });
  for (const { done } of entries) done();
  expect(await Promise.all([long, other])).toEqual(['LONG', 'OTHER']);
});

test('writes that are too large for one batch are sent separately', async () => {
  const { entries, write } = setUp();
  void write('a');
  await settle();
  const both = [write('b'), write('c')];
  await settle();
  entries[1]?.fail('RAFT_COMMAND_TOO_LARGE');
  await settle();
  expect(entries.slice(1).map(({ text }) => text)).toEqual(['b c', 'b', 'c']);
  for (const { done } of entries) done();
  expect(await Promise.all(both)).toEqual(['B', 'C']);
});

test('a burst of results is delivered over several event loop iterations, so that timers are not starved', async () => {
  const { clock, entries, write } = setUp();
  let ended = 0;
  const all = Array.from({ length: 100 }, async (_, i) => {
    await write(`w${i}`);
    ended++;
  });
  await settle();
  entries[0]?.done();
  await settle();
  expect(ended).toBe(32);
  await clock.advance(10);
  await Promise.all(all);
});

test('callers that write again at each result keep sharing one entry', async () => {
  const { clock, entries, write } = setUp();
  const all = Array.from({ length: 100 }, async (_, i) => [await write(`a${i}`), await write(`b${i}`)]);
  await settle();
  entries[0]?.done();
  await clock.advance(10);
  expect(entries.map(({ text }) => text.split(' ').length)).toEqual([100, 100]);
  entries[1]?.done();
  await clock.advance(10);
  expect((await Promise.all(all)).at(-1)).toEqual(['A99', 'B99']);
});

test('a write is sent when those ahead of it in the queue were cancelled', async () => {
  const { clock, entries, write } = setUp();
  for (const text of ['a', 'b', 'c', 'd']) {
    void write(text);
    await settle();
  }
  const gone = Array.from({ length: 300 }, (_, i) => rejection(write(`gone${i}`, 50)));
  await clock.advance(60);
  await Promise.all(gone);
  const late = write('late');
  entries[0]?.done();
  await settle();
  expect(entries.slice(4).map(({ text }) => text)).toEqual(['late']);
  entries[4]?.done();
  expect(await late).toBe('LATE');
});
