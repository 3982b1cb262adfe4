/** The fields of an engine's error, on their way to each kind of caller. */
import { readFile } from 'node:fs/promises';
import { unpack } from 'msgpackr';
import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from 'vitest';
import { ClusterError } from '../../src/index.ts';
import { EngineCodec } from '../../src/node/engine-codec.ts';
import { TestCluster } from '../test-cluster.ts';
import { counterDatabase, Store } from './memory-engine.ts';

const wait = { timeoutMs: 30_000 };
const fields = {
  revision: 7,
  big: 2n ** 70n,
  bytes: Uint8Array.of(0, 255),
  at: new Date(5),
  current: { title: 'a\0\uD800', tags: [null, -0, NaN], $bytes: 'AA' },
  pageToken: 'next',
};
const conflict = (more: object = fields): Error =>
  Object.assign(new Error('stale', { cause: new Error('inner') }), { code: 'CONFLICT' }, more);
const errorOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(() => null).catch((error: unknown) => error);

describe('in a cluster', () => {
  const cluster = new TestCluster((dir) => ({
    database: counterDatabase(dir, Object.assign(new Store(), { error: () => conflict() })),
  }));
  beforeAll(async () => {
    await cluster.start(['a', 'b', 'c']);
    await cluster.join('gateway');
  });
  afterAll(() => cluster.stop());

  it('every caller gets equal details from a write, a read and classify()', async () => {
    const { nodes } = await cluster.clientOptions('web');
    const clients = [
      await cluster.connect('web'),
      await cluster.connect('far', { nodes: [nodes ?? []].flat().slice(-1) }),
    ];
    for (const caller of [...cluster.nodes, ...clients]) {
      const calls = [
        () => caller.query('FAIL', wait),
        () => caller.query('THROW', wait),
        () => caller.query('INVALID', wait),
        () => Array.fromAsync(caller.rows('THROW', wait)),
      ];
      for (const call of calls) {
        const error = await errorOf(call());
        if (!ClusterError.is<'CONFLICT', { revision: number }>(error) || error.code !== 'CONFLICT')
          throw error;
        expectTypeOf(error.details.revision).toEqualTypeOf<number>();
        expect(error.details).toStrictEqual(fields);
        expect(error.message).toMatch(/stale$/);
      }
    }
  });

  it('a Query handler that lets the error pass keeps them', async () => {
    const handled = await cluster.join('handled');
    handled.onMessage('Query', ({ sql }) => handled.query(sql, wait).then(() => undefined));
    const client = await cluster.connect('guest', {
      nodes: [{ nodeId: 'handled', address: handled.transportAddress }],
    });
    expect(await errorOf(client.query('FAIL', wait))).toMatchObject({
      remoteCode: 'CONFLICT',
      details: fields,
    });
  });

  it('a deduplicated retry gets them too', async () => {
    const session = { clientId: await cluster.node('a').openSession(wait), sequence: 1 };
    await errorOf(cluster.node('a').query('FAIL', { ...wait, session }));
    const error = await errorOf(cluster.node('a').query('ADD', { ...wait, params: ['n'], session }));
    expect(error).toMatchObject({ code: 'CONFLICT', details: fields });
  });
});

describe('the stored form', () => {
  const codec = new EngineCodec();
  const arrived = (error: Error): ClusterError => {
    try {
      codec.decodeResult(codec.encodeResult(error));
    } catch (thrown) {
      if (ClusterError.is(thrown)) return thrown;
    }
    throw new Error('the write was not rejected');
  };

  it('omits the fields that cannot arrive equal, and keeps the others', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle, cycle);
    const nested = Object.defineProperty({}, 'x', { enumerable: true, get: () => JSON.parse('') as unknown });
    const odd = {
      cycle,
      nested,
      run: () => 1,
      map: new Map(),
      huge: 'x'.repeat(70_000),
      inner: [new Error('x')],
    };
    const error = arrived(
      Object.defineProperty(conflict({ ...odd, revision: 1 }), 'lazy', { enumerable: true, get: () => 1 }),
    );
    expect([error.code, error.message, error.details]).toStrictEqual(['CONFLICT', 'stale', { revision: 1 }]);
  });

  it('has no stack, cause, secret or field of a system error', async () => {
    const hidden = {
      stack: 'hunter2',
      cause: 'hunter2',
      password: 'hunter2',
      config: { authToken: 'hunter2' },
    };
    const stored = Buffer.from(codec.encodeResult(conflict({ ...hidden, revision: 1 })));
    expect([stored.includes('hunter2'), stored.includes('revision')]).toEqual([false, true]);
    const system = arrived((await errorOf(readFile('/no/such/file'))) as Error);
    expect([system.code, system.details]).toEqual(['ENOENT', {}]);
  });

  it('takes the fields of a subclass, and a `details` object', () => {
    class Conflict extends Error {
      override name = 'Conflict';
      readonly code = 'CONFLICT';
      readonly revision = 3;
    }
    expect(arrived(new Conflict()).details).toEqual({ revision: 3 });
    expect(arrived(conflict({ details: { revision: 4 } })).details).toEqual({ revision: 4 });
  });

  it('keeps a message that looks like details', () => {
    const message = 'x\n\0details {"revision":9}';
    expect(arrived(new Error(message))).toMatchObject({ message });
    expect(arrived(new Error(message)).details).toEqual({});
  });

  it('is a rejection for 0.10, which counts the elements', () => {
    expect(unpack(codec.encodeResult(conflict({})))).toEqual(['CONFLICT', 'stale']);
    expect(unpack(codec.encodeResult(conflict()))).toEqual(['CONFLICT', expect.stringMatching(/^stale/)]);
  });
});
