import { ClusterError } from '@cluster/core';
import { ObjectCodec } from '@cluster/transport/codec';
import * as fc from 'fast-check';
import { Packr } from 'msgpackr';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { MessageCodec, messageCodecHash } from '../../../src/network/messaging/codec.ts';
import {
  type ClusterMessageInput,
  type MessageKind,
  messageKinds,
  messageSchemas,
} from '../../../src/network/messaging/messages.ts';

const codec = new MessageCodec();

const examples: Record<MessageKind, ClusterMessageInput> = {
  Query: {
    kind: 'Query',
    sql: 'SELECT ?, ?, ?, ?, ?, ?',
    params: [null, 1.5, -7n, 'ü', true, Uint8Array.of(0, 255)],
    consistency: 'linearizable',
    session: { clientId: 2 ** 40, sequence: 100 },
    key: 'k',
  },
  QueryResult: {
    kind: 'QueryResult',
    columns: ['a', 'b'],
    rows: [
      [1, 2n ** 60n],
      [null, 'x'],
      [Infinity, -Infinity],
    ],
    rowsAffected: 3,
    lastInsertRowid: 77n,
    nodeId: 'n1',
    index: 100,
    failure: { code: 'X', fault: 'caller', message: 'm', advice: 'a', retry: 'useless', stateChanged: false },
    load: { queueDepth: 70, inFlight: 100, utilization: 0.5 },
  },
  ReplicationLog: { kind: 'ReplicationLog', term: 3, fromIndex: 64, entries: [Uint8Array.of(1)] },
  HeartBeat: { kind: 'HeartBeat', nodeId: 'n1', term: 1, commitIndex: 2 },
  MetadataSync: { kind: 'MetadataSync', nodeId: 'n1', version: 1, entries: { a: 'b', kind: 'c' } },
  TransactionPrepare: {
    kind: 'TransactionPrepare',
    transactionId: 't',
    coordinator: 'n1',
    statements: [{ sql: 'DELETE FROM t', params: [1] }],
    timeoutMs: 100,
  },
  TransactionCommit: { kind: 'TransactionCommit', transactionId: 't' },
  TransactionAbort: { kind: 'TransactionAbort', transactionId: 't' },
  Custom: { kind: 'Custom', topic: 'greeting', body: Uint8Array.of(1, 2, 3) },
};

const refusal = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    if (ClusterError.is(error)) return `${error.code}: ${error.message}`;
    throw error;
  }
  return 'accepted';
};

describe('the message codec', () => {
  it.each(messageKinds)('round-trips %s, with defaults filled in', (kind) => {
    const expected = messageSchemas[kind].parse(examples[kind]);
    const decoded = codec.decode(kind, codec.encode(examples[kind]));
    expect(decoded).toEqual(expected);
  });

  it('accepts what the schemas accept, and returns what they return', async () => {
    const texts = ['', 'a', 'n1', 'stale', 'Custom', 'x'.repeat(31), 'ü'.repeat(40), 'x'.repeat(300)];
    const others = [
      null,
      undefined,
      true,
      -1,
      0,
      0.5,
      1,
      7n,
      Infinity,
      [],
      [1],
      ['a', null],
      [[1]],
      {},
      { a: 'b' },
    ];
    const bytes = [0, 1, 255, 256, 1024, 1025].map((length) => new Uint8Array(length).fill(length));
    const odd = fc.constantFrom<unknown>(...texts, ...others, ...bytes);
    const seen = { yes: 0, no: 0 };
    const change = (kind: MessageKind): fc.Arbitrary<object> =>
      fc
        .array(fc.tuple(fc.constantFrom(...Object.keys(messageSchemas[kind].shape), 'stranger'), odd), {
          maxLength: 2,
        })
        .map((changes) => ({ ...examples[kind], ...Object.fromEntries(changes), kind }));
    await fc.assert(
      fc.property(fc.constantFrom(...messageKinds, 'Custom' as const).chain(change), (value) => {
        const message = value as ClusterMessageInput;
        const expected = messageSchemas[message.kind].safeParse(message);
        seen[expected.success ? 'yes' : 'no']++;
        if (!expected.success)
          return refusal(() => codec.encode(message)).startsWith('MANAGER_MESSAGE_INVALID');
        const bytes = codec.encode(message);
        // A codec that has seen no other message.
        expect(new MessageCodec().encode(message)).toEqual(bytes);
        expect(codec.decode(message.kind, bytes)).toEqual(expected.data);
        return true;
      }),
      { numRuns: 1000 },
    );
    expect(Math.min(seen.yes, seen.no)).toBeGreaterThan(200);
  });

  it('encodes a field name only where it is data', () => {
    const bytes = codec.encode({ kind: 'Custom', topic: 't', body: new Uint8Array(0) });
    // structure 8, the kind, the topic, empty bytes
    expect([...bytes]).toEqual([0x48, 0xa6, ...new TextEncoder().encode('Custom'), 0xa1, 0x74, 0xc4, 0]);
  });

  it('validates just as strictly under a cached topic', () => {
    const known = { kind: 'Custom', topic: 'known', body: Uint8Array.of(1) } as const;
    const bytes = codec.encode(known);
    expect(codec.encode(known)).toEqual(bytes);
    for (const wrong of [{ more: 1 }, { body: 'text' }, { body: [1] }, { body: null }])
      expect(() => codec.encode({ ...known, ...wrong } as never)).toThrow(/Invalid Custom message/);
    expect(codec.decode('Custom', codec.encode({ kind: 'Custom', topic: 'known' })).body).toHaveLength(0);
  });

  it('keeps no reference to the input buffer', () => {
    const bytes = codec.encode(examples.Custom);
    const { body } = codec.decode('Custom', bytes);
    bytes.fill(0);
    expect([...body]).toEqual([1, 2, 3]);
  });

  it('copies the body even from a Buffer', () => {
    const bytes = Buffer.from(codec.encode(examples.Custom));
    const { body } = codec.decode('Custom', bytes);
    bytes.fill(0);
    expect(body).toEqual(Uint8Array.of(1, 2, 3));
  });

  it('writes and reads Custom messages as released versions do, whatever their topics', () => {
    const structures = Object.values(messageSchemas).map(({ shape }) => Object.keys(shape));
    const released = new Packr({ structures, maxSharedStructures: structures.length });
    const topics = [
      ...[1, 31, 32, 255, 256].flatMap((length) => ['x'.repeat(length), 'ü'.padStart(length)]),
      // More than it caches.
      ...Array.from({ length: 300 }, (_, i) => `room/${i}`),
    ];
    for (const length of [0, 255, 256, 1024, 1025])
      for (const topic of topics) {
        const message = { kind: 'Custom', topic, body: new Uint8Array(length).fill(7) } as const;
        const bytes = codec.encode(message);
        const read = codec.decode('Custom', bytes);
        expect(released.pack(message).equals(bytes)).toBe(true);
        expect([read.topic, Buffer.compare(read.body, message.body)]).toEqual([topic, 0]);
      }
  });

  it.each([
    ['is empty', [0xa0]],
    ['is empty, with a long header', [0xd9, 0]],
    ['is longer than the message', [0xd9, 200, 0x74]],
    ['is a number', [1, 0x74]],
  ])('refuses a topic that %s', (_name, topic) => {
    const bytes = Uint8Array.of(...codec.encode(examples.Custom).subarray(0, 8), ...topic, 0xc4, 0);
    expect(refusal(() => codec.decode('Custom', bytes))).toMatch(/^MANAGER_MESSAGE_REFUSED/);
  });

  it.each<ClusterMessageInput>([{ kind: 'Custom', topic: 'grüße' }, examples.Query, examples.HeartBeat])(
    'fills in the defaults of $kind without its slow schema',
    (message) => {
      const parse = vi.spyOn(messageSchemas[message.kind] as z.ZodType, 'safeParse');
      onTestFinished(() => parse.mockRestore());
      codec.decode(message.kind, codec.encode(message));
      expect(parse).not.toHaveBeenCalled();
    },
  );

  it('does not overwrite a body that another codec has lent', () => {
    const objects = new ObjectCodec({
      name: 'a',
      version: 1,
      kinds: { A: z.strictObject({ a: z.string() }) },
    });
    const value = { a: 'text'.repeat(500) };
    const bytes = codec.pack({ kind: 'Custom', topic: 't', body: objects.lend('A', value) }, 0, true);
    expect(objects.decode('A', codec.decode('Custom', bytes).body)).toEqual(value);
  });

  it('rejects a message that is far too large before copying it', () => {
    const entry = new Uint8Array(1024 * 1024);
    const entries = Array.from({ length: 65_536 }, () => entry);
    const message = { kind: 'ReplicationLog', term: 1, fromIndex: 1, entries } as const;
    expect(refusal(() => codec.encode(message))).toMatch(
      /^MANAGER_MESSAGE_INVALID: .*at least \d+ bytes exceeds the limit of 16777216/,
    );
  });

  it('has a hash that two builds can compare', () => {
    expect(messageCodecHash).toMatch(/^[0-9a-f]{16}$/);
  });

  it('refuses to encode an invalid message', () => {
    expect(refusal(() => codec.encode({ kind: 'Query', sql: '' }))).toMatch(
      /^MANAGER_MESSAGE_INVALID: .*sql/,
    );
    expect(refusal(() => codec.encode({ kind: 'Query', sql: 'a', params: ['\ud83d'] }))).toMatch(
      /params.0: contains a lone surrogate/,
    );
    expect(refusal(() => codec.encode({ kind: 'Nothing' } as never))).toMatch(/^MANAGER_MESSAGE_INVALID/);
    const small = new MessageCodec({ bytesMax: 10 });
    expect(refusal(() => small.encode(examples.Query))).toMatch(
      /^MANAGER_MESSAGE_INVALID: .*limit of 10 bytes/,
    );
  });
});

describe('bytes of a hostile peer', () => {
  const plain = new Packr({ useRecords: false });
  const refuse = (bytes: Uint8Array): string => refusal(() => codec.decode('Custom', bytes));

  it.each([
    ['a date', plain.pack({ kind: 'Custom', topic: new Date() })],
    ['a regular expression', Uint8Array.of(0xc7, 4, 0x78, 0x92, 0xa1, 0x78, 0xa0)],
    ['an error', new Packr({ useRecords: false, moreTypes: true }).pack(new Error('x'))],
    ['undefined', plain.pack([undefined])],
    ['ext 8', Uint8Array.of(0xc7, 1, 0x70, 0)],
    ['ext 16', Uint8Array.of(0xc8, 0, 1, 0x70, 0)],
    ['ext 32', Uint8Array.of(0xc9, 0, 0, 0, 1, 0x70, 0)],
    [
      'a structure defined in the stream',
      new Packr({ useRecords: true }).pack({ kind: 'Custom', topic: 't' }),
    ],
  ])('holding %s are refused as an extension', (_name, bytes) => {
    expect(refuse(bytes)).toMatch(/^MANAGER_MESSAGE_REFUSED: .*extension type/);
  });

  it.each([
    ['nothing', [], 'truncated'],
    ['an unknown structure', [0x40 + 40, 0], 'unknown structure'],
    ['the unused type', [0xc1], 'reserved type'],
    ['an array of four thousand million', [0xdd, 255, 255, 255, 255], 'more values than it has bytes'],
    ['a map of four thousand million', [0xdf, 255, 255, 255, 255], 'more values than it has bytes'],
    ['a string longer than the bytes', [0xdb, 127, 255, 255, 255, 0x61], 'truncated'],
    ['a length cut short', [0xda, 1], 'truncated'],
    ['depth', [...Array<number>(1000).fill(0x91), 0], 'nested too deeply'],
    ['something after the end', [0xc0, 0xc0], 'trailing bytes'],
  ])('holding %s are refused', (_name, bytes, problem) => {
    expect(refuse(Uint8Array.from(bytes))).toContain(problem);
  });

  it('of another kind, or with a field too many, are refused by the schema', () => {
    expect(refusal(() => codec.decode('Query', codec.encode(examples.Custom)))).toMatch(
      /^MANAGER_MESSAGE_REFUSED/,
    );
    const extra = plain.pack({ kind: 'Custom', topic: 't', body: new Uint8Array(0), more: 1 });
    expect(refuse(extra)).toMatch(/^MANAGER_MESSAGE_REFUSED/);
    const proto = plain.pack(JSON.parse('{"kind":"Custom","topic":"t","__proto__":{"body":1}}'));
    expect(refuse(proto)).toMatch(/^MANAGER_MESSAGE_REFUSED/);
  });

  it('never do anything but be refused or decode, and leave the codec as it was', async () => {
    const valid = messageKinds.map((kind) => ({ kind, bytes: codec.encode(examples[kind]) }));
    const counts = { accepted: 0, refused: 0 };
    const attempt = (kind: MessageKind, bytes: Uint8Array): void => {
      const outcome = refusal(() => codec.decode(kind, bytes));
      if (outcome === 'accepted') counts.accepted++;
      else if (outcome.startsWith('MANAGER_MESSAGE_REFUSED')) counts.refused++;
      else throw new Error(outcome);
    };
    await fc.assert(
      fc.property(
        fc.constantFrom(...valid),
        fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }),
        fc.option(fc.nat(), { nil: undefined }),
        ({ kind, bytes }, edits, cut) => {
          const mutated = cut === undefined ? bytes.slice() : bytes.slice(0, cut % (bytes.length + 1));
          for (const [at, value] of edits) if (mutated.length > 0) mutated[at % mutated.length] = value;
          attempt(kind, mutated);
        },
      ),
      { numRuns: 5000 },
    );
    await fc.assert(
      fc.property(fc.constantFrom(...messageKinds), fc.uint8Array({ maxLength: 64 }), attempt),
      {
        numRuns: 5000,
      },
    );
    expect(counts.accepted).toBeGreaterThan(100);
    expect(counts.refused).toBeGreaterThan(5000);
    for (const { kind, bytes } of valid) expect(codec.encode(examples[kind])).toEqual(bytes);
  });
});
