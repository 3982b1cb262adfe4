/** A key-value store in each released form of state machine, with bugs to inject. */
import { complete } from '@cluster/core';
import { chunkSource, readChunks } from '@cluster/core/support';
import type { SessionRecord, StateMachine } from '@cluster/transactions';
import { engineDatabase, type QueryEngine } from '../../src/node.ts';
import type { ConformanceFixture } from '../../src/node/conformance/index.ts';

export type Bug =
  | 'merges on install'
  | 'drops sessions on install'
  | 'truncates its index to 32 bits'
  | 'rejects an index above 32 bits'
  | 'keeps only the last result'
  | 'ignores closed sessions'
  | 'forgets session owners'
  | 'relies on chunk boundaries'
  | 'decodes each chunk as text'
  | 'reads the clock'
  | 'reads its snapshot lazily'
  | 'omits a key from snapshots'
  | 'keeps its data without an index'
  | 'reuses its result buffer'
  | 'keeps the changes of a rejected write'
  | 'rolls back the whole batch';

type Data = Map<string, string>;

const write = (n: number) => `key-${n % 50} größe-${n}`;
const rejected = 'rejected';
const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
const lines = (data: Data) => [...data].map((pair) => Buffer.from(`${JSON.stringify(pair)}\n`));
const parse = (all: string) =>
  all
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as [string, string]);

function append(data: Data, command: Uint8Array, bug?: Bug): Uint8Array {
  const [key = '', value] = text(command).split(' ');
  if (value === rejected && bug !== 'keeps the changes of a rejected write') return Buffer.from('fail');
  const suffix = bug === 'reads the clock' ? Math.floor(Date.now() / 1000) : '';
  data.set(key, `${data.get(key) ?? ''}${value}${suffix}`);
  return Buffer.from(String(data.get(key)!.length).padStart(4));
}

function load(data: Data, pairs: readonly [string, string][], bug?: Bug): void {
  if (bug !== 'merges on install') data.clear();
  for (const [key, value] of pairs) data.set(key, value);
}

export const simpleFixture = (bug?: Bug): ConformanceFixture => ({
  write,
  open: () => {
    const data: Data = new Map();
    const stateMachine = {
      apply: (command: Uint8Array) => append(data, command, bug),
      snapshot: () => Buffer.concat(lines(data)),
      restore: (bytes: Uint8Array) => load(data, parse(text(bytes)), bug),
    };
    return { stateMachine, read: () => data };
  },
});

interface Disk {
  index: number;
  sessions: Map<number, SessionRecord>;
  readonly data: Data;
}

/** A durable state machine. The directories that are open are in `locks`. */
export function portFixture(bug?: Bug, locks = new Set<string>()): ConformanceFixture {
  const disks = new Map<string, Disk>();
  return {
    write,
    rejectedWrite: (n) => `key-${n} ${rejected}`,
    open: (dir) => {
      if (locks.has(dir)) throw new Error(`${dir} is locked`);
      locks.add(dir);
      const disk = disks.get(dir) ?? { index: 0, sessions: new Map(), data: new Map() };
      disks.set(dir, disk);
      return { stateMachine: port(disk, bug), read: () => disk.data, close: () => locks.delete(dir) };
    },
  };
}

function port(disk: Disk, bug?: Bug): StateMachine {
  const scratch: Uint8Array[] = [];
  const setIndex = (index: number) => {
    if (bug === 'rejects an index above 32 bits') Buffer.alloc(4).writeUInt32BE(index);
    disk.index = bug === 'truncates its index to 32 bits' ? index >>> 0 : index;
  };
  const pairsIn = (chunks: readonly Uint8Array[]) => {
    if (bug === 'relies on chunk boundaries') return chunks.map(text).flatMap(parse);
    return parse(
      bug === 'decodes each chunk as text' ? chunks.map(text).join('') : text(Buffer.concat(chunks)),
    );
  };
  return {
    restore: (done) => {
      if (bug === 'keeps its data without an index') Object.assign(disk, { index: 0, sessions: new Map() });
      done({ ok: true, value: { appliedIndex: disk.index, sessions: [...disk.sessions.values()] } });
    },
    apply: ({ entries, sessions, lastIndex }, done) => {
      for (const { clientId, index, owner } of sessions.filter(({ type }) => type === 'open'))
        disk.sessions.set(clientId, {
          clientId,
          lastIndex: index,
          results: [],
          ...(bug !== 'forgets session owners' && { owner }),
        });
      const before = bug === 'rolls back the whole batch' ? [...disk.data] : null;
      const value = entries.map(({ command, index, session }, position) => {
        if (before !== null && text(command).endsWith(rejected)) load(disk.data, before);
        const result = append(disk.data, command, bug);
        if (session !== null) {
          const record = disk.sessions.get(session.clientId)!;
          const kept = bug === 'keeps only the last result' ? [] : record.results;
          const results = [...kept, { sequence: session.sequence, result }];
          disk.sessions.set(session.clientId, { ...record, lastIndex: index, results });
        }
        if (bug !== 'reuses its result buffer') return result;
        (scratch[position] ??= new Uint8Array(4)).set(result);
        return scratch[position];
      });
      for (const { type, clientId } of sessions)
        if (type === 'close' && bug !== 'ignores closed sessions') disk.sessions.delete(clientId);
      setIndex(lastIndex);
      done({ ok: true, value });
    },
    snapshots: {
      flush: (done) => done({ ok: true, value: undefined }),
      take: (done) => {
        const capture = () =>
          chunkSource(lines(disk.data).slice(bug === 'omits a key from snapshots' ? 1 : 0));
        let source = bug === 'reads its snapshot lazily' ? null : capture();
        done({ ok: true, value: { next: (give) => (source ??= capture()).next(give), close: () => {} } });
      },
      install: ({ index, sessions }, source, done) =>
        void complete(async () => {
          load(disk.data, pairsIn(await readChunks(source)), bug);
          disk.sessions = new Map(
            bug === 'drops sessions on install' ? [] : sessions.map((one) => [one.clientId, one]),
          );
          setIndex(index);
        }, done),
    },
  };
}

/** An engine of 0.6, whose `snapshot` and `install` have optional parameters of their own. Binding one hides its parameters. */
export function engineFixture(bound?: 'snapshot' | 'install'): ConformanceFixture {
  const engines = new Map<string, QueryEngine<[string, string]>>();
  const create = (): QueryEngine<[string, string]> => {
    const [data, metadata] = [new Map<string, string>(), new Map<string, Uint8Array | null>()];
    const scan = (prefix: unknown = '') => [...data].filter(([key]) => key.startsWith(prefix as string));
    const fill = async (batches: AsyncIterable<readonly [string, string][]>, merges: unknown = false) => {
      metadata.clear();
      if (!merges) data.clear();
      for await (const records of batches) for (const record of records) data.set(...record);
    };
    return {
      apply(batch) {
        const results = batch.entries.map(({ command }) => ({
          rows: [[text(append(data, Buffer.from(command.statement)))]],
        }));
        for (const change of batch.complete(results)) metadata.set(...change);
      },
      read: () => ({ columns: ['key', 'value'], rows: scan() }),
      metadata: () => [...metadata.values()].filter((value) => value !== null),
      snapshot: bound === 'snapshot' ? scan.bind(null) : scan,
      install: bound === 'install' ? fill.bind(null) : fill,
      flush: () => undefined,
      close: () => undefined,
    };
  };
  const open = (path: string) => engines.get(path) ?? engines.set(path, create()).get(path)!;
  return {
    write,
    open: (dir) => ({ database: engineDatabase({ dir, open, classify: () => 'write' }), read: 'ALL' }),
  };
}
