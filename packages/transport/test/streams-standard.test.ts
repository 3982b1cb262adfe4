/** Every abort, cancel and reset reaches both ends of a stream. Node's own `TransformStream` is the control. */
import { Duplex, Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { TransportStream } from '@cluster/transport';
import { describe, expect, it } from 'vitest';
import { bytes, Service } from './service-world.ts';

interface Pipe {
  readonly writable: WritableStream<Uint8Array>;
  readonly readable: ReadableStream<Uint8Array>;
}
type Run = () => Promise<void>;

async function connected() {
  const service = new Service();
  const [a, b] = [service.start('a'), service.start('b')];
  const accepted = Promise.withResolvers<TransportStream>();
  b.handleStream(70, (stream) => accepted.resolve(stream));
  const run: Run = async () => {
    for (let turn = 0; turn < 10; turn++) await Promise.all([service.run(10), nextTurn()]);
  };
  const opener = a.openStream('b', 70);
  await run();
  return { a, b, run, opener, acceptor: await accepted.promise };
}

/** Collects how each promise has settled so far. */
function observe(promises: Record<string, Promise<unknown>>): Record<string, string> {
  const seen: Record<string, string> = {};
  for (const [name, promise] of Object.entries(promises)) {
    seen[name] = 'pending';
    promise.then(
      () => (seen[name] = 'resolved'),
      () => (seen[name] = 'rejected'),
    );
  }
  return seen;
}

/** Pipes one chunk, and then stays idle. `feed` resolves when it is cancelled. */
function quietFeed(writable: Pipe['writable']) {
  const { promise: feed, resolve } = Promise.withResolvers<void>();
  const source = new ReadableStream({ start: (to) => to.enqueue(bytes(1)), cancel: () => resolve() });
  return { feed, pipe: source.pipeTo(writable) };
}

const failure = new Error('failed');
const sink = (): WritableStream<Uint8Array> => new WritableStream();
const nodeSink = (): Writable => new Writable({ write: (_chunk, _encoding, done) => done() });
async function* failing(run: Run): AsyncGenerator<Uint8Array> {
  yield bytes(1);
  await run();
  throw failure;
}

type Scenario = (pipe: Pipe, run: Run) => Record<string, Promise<unknown>>;
const cancelled = { feed: 'resolved', pipe: 'rejected' };
const bothFail = { write: 'rejected', read: 'rejected' };

const scenarios: [string, Scenario, Record<string, string>][] = [
  [
    'a complete pipe ends normally',
    ({ readable, writable }) => ({
      write: ReadableStream.from([bytes(1)]).pipeTo(writable),
      read: readable.pipeTo(sink()),
    }),
    { write: 'resolved', read: 'resolved' },
  ],
  [
    'a failed source fails the reader',
    ({ readable, writable }, run) => ({
      write: ReadableStream.from(failing(run)).pipeTo(writable),
      read: readable.pipeTo(sink()),
    }),
    bothFail,
  ],
  [
    'a failed Node source fails the Node reader',
    ({ readable, writable }, run) => ({
      write: pipeline(failing(run), Writable.fromWeb(writable)),
      read: pipeline(Readable.fromWeb(readable), nodeSink()),
    }),
    bothFail,
  ],
  [
    'an abort fails an idle reader',
    ({ readable, writable }) => ({ abort: writable.abort(failure), closed: readable.getReader().closed }),
    { abort: 'resolved', closed: 'rejected' },
  ],
  [
    'a cancel fails an idle writer',
    ({ readable, writable }) => ({ cancel: readable.cancel(failure), closed: writable.getWriter().closed }),
    { cancel: 'resolved', closed: 'rejected' },
  ],
  [
    'a cancel fails a blocked write',
    ({ readable, writable }, run) => ({
      write: writable.getWriter().write(bytes(1 << 20)),
      cancel: run().then(() => readable.cancel(failure)),
    }),
    { write: 'rejected', cancel: 'resolved' },
  ],
  [
    'leaving a loop cancels a quiet feed',
    ({ readable, writable }) => {
      const chunks = readable.values();
      void chunks.next().then(() => chunks.return?.());
      return quietFeed(writable);
    },
    cancelled,
  ],
  [
    'a failed destination cancels a quiet feed',
    ({ readable, writable }) => ({
      read: readable.pipeTo(new WritableStream({ write: () => Promise.reject(failure) })),
      ...quietFeed(writable),
    }),
    { read: 'rejected', ...cancelled },
  ],
  [
    'a destroyed Node reader fails a quiet Node feed',
    ({ readable, writable }) => {
      const reader = Readable.fromWeb(readable).on('error', () => undefined);
      reader.once('data', () => reader.destroy(failure));
      const feed = new Readable({ read: () => undefined });
      feed.push(bytes(1));
      return { pipe: pipeline(feed, Writable.fromWeb(writable)) };
    },
    { pipe: 'rejected' },
  ],
];

describe.each(['control', 'opener to acceptor', 'acceptor to opener', 'through an echo'])('%s', (kind) => {
  it.each(scenarios)('%s', async (_name, scenario, expected) => {
    const { acceptor, opener, run } = await connected();
    let pipe: Pipe = new TransformStream();
    if (kind === 'opener to acceptor') pipe = { writable: opener.writable, readable: acceptor.readable };
    if (kind === 'acceptor to opener') pipe = { writable: acceptor.writable, readable: opener.readable };
    if (kind === 'through an echo') {
      pipe = opener;
      acceptor.readable.pipeTo(acceptor.writable).catch(() => undefined);
    }
    const seen = observe(scenario(pipe, run));
    for (let i = 0; i < 3; i++) await run();
    expect(seen).toEqual(expected);
  });
});

const resets: [string, (stream: TransportStream) => unknown][] = [
  ['reset()', (stream) => stream.reset()],
  ['writable.abort()', (stream) => stream.writable.abort(failure)],
  [
    'an abort behind a blocked write',
    async (stream) => {
      const writer = stream.writable.getWriter();
      writer.write(bytes(1 << 20)).catch(() => undefined);
      await nextTurn();
      await writer.abort(failure);
    },
  ],
  ['a chunk that is not bytes', (stream) => stream.writable.getWriter().write('text' as never)],
  ["an iterator's return()", (stream) => stream[Symbol.asyncIterator]().return()],
  ["an iterator's throw()", (stream) => stream[Symbol.asyncIterator]().throw(failure)],
  ['a destroyed Readable.from()', (stream) => Readable.from(stream).destroy()],
  ['a cancelled ReadableStream.from()', (stream) => ReadableStream.from(stream).cancel()],
];

it.each(resets)('%s fails every form at both ends', async (_name, reset) => {
  const { acceptor, opener, run } = await connected();
  const seen = observe({
    ownRead: opener.read(),
    ownReader: opener.readable.getReader().closed,
    peerReader: acceptor.readable.getReader().closed,
    peerWriter: acceptor.writable.getWriter().closed,
  });
  Promise.resolve(reset(opener)).catch(() => undefined);
  await run();
  const later = observe({
    ownWrite: opener.write(bytes(1)),
    ownLoop: Array.fromAsync(opener),
    peerLoop: Array.fromAsync(acceptor),
  });
  await run();
  expect(Object.entries({ ...seen, ...later }).filter(([, state]) => state !== 'rejected')).toEqual([]);
  expect([opener.signal.aborted, acceptor.signal.aborted]).toEqual([true, true]);
});

it('delivers the response of a handler that has returned, and then cancels the idle upload', async () => {
  const { a, b, run } = await connected();
  b.handleStream(71, async (stream) => stream.write(bytes(3)));
  const duplex = Duplex.fromWeb(a.openStream('b', 71));
  const upload = a.openStream('b', 71);
  const [feed, reader] = [observe(quietFeed(upload.writable)), upload.readable.getReader()];
  const response = duplex.toArray();
  await run();
  expect(await response).toEqual([Buffer.from(bytes(3))]);
  expect([(await reader.read()).value, (await reader.read()).done]).toEqual([bytes(3), true]);
  await run();
  expect(feed).toEqual(cancelled);
});
