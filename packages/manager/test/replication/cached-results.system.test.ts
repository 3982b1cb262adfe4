// Cached results and the errors of applied writes: on replicas, gateways and clients, in virtual time.
import { ClusterError } from '@cluster/core';
import { RemoteHandlerError } from '@cluster/transport';
import type { StateMachine, StatementResult } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { describe, expect, it } from 'vitest';
import { controlMessages } from '../../src/network/messaging/control-messages.ts';
import { controlTypeIds } from '../../src/network/messaging/control-messages.ts';
import { tryControl } from '../../src/network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../src/network/messaging/ports.ts';
import { simulatedClient } from '../simulated-client.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const names = [...voters, 'gateway'];
const group = 3;

const padded = (bytes: Uint8Array): Uint8Array => Buffer.concat([bytes, Buffer.alloc(10_000, ' ')]);

/** Each result has a second column, which stands for a large value. */
class Padded extends KvDatabase {
  /** The sequence numbers whose results are stored, as `clientId/sequence`. */
  readonly stored = new Set<string>();
  padding: unknown = 'x'.repeat(10_000);
  later = (finish: () => void): unknown => finish();

  constructor() {
    super();
    const apply = this.stateMachine.apply.bind(this.stateMachine);
    (this.stateMachine as { apply: StateMachine['apply'] }).apply = (batch, done) => {
      for (const { session } of batch.entries)
        if (session) this.stored.add(`${session.clientId}/${session.sequence}`);
      for (const { clientId, results } of batch.released ?? [])
        for (const { sequence } of results) this.stored.delete(`${clientId}/${sequence}`);
      apply(batch, (outcome) =>
        this.later(() => done(outcome.ok ? { ok: true, value: outcome.value.map(padded) } : outcome)),
      );
    };
  }

  override decodeResult(bytes: Uint8Array): StatementResult {
    const result = super.decodeResult(bytes);
    if (result.rows[0]?.[0] === -1)
      throw new ClusterError({ code: 'KV_NEGATIVE', fault: 'caller', message: 'Rejected.', advice: '' });
    return { ...result, rows: result.rows.map((row) => [...row, this.padding as string]) };
  }
}

async function setUp() {
  const cluster = new SimulatedCluster(...names);
  const [main, shard] = [new Map<string, Padded>(), new Map<string, Padded>()];
  cluster.createDatabase = (name) => main.set(name, new Padded()).get(name) as Padded;
  cluster.createShard = (name) => shard.set(name, new Padded()).get(name) as Padded;
  await cluster.startAll(names, { voters });
  await cluster.untilReady(...names);
  const { world } = cluster;
  const pause = (ms: number): Promise<void> =>
    world.settle(new Promise((resolve) => world.after(ms, resolve)));
  const stored = async (databases = main): Promise<readonly unknown[]> => {
    await pause(1000);
    return voters.map((name) => databases.get(name)?.stored.size);
  };
  let processes = 0;
  const connect = (nodes = voters, wrap?: Parameters<typeof simulatedClient>[3]) =>
    simulatedClient(cluster, `web${++processes}`, nodes, wrap);
  const errorOf = (call: Promise<unknown>): Promise<unknown> =>
    world.settle(call.catch((error: unknown) => error));
  const count = (): Promise<unknown> => cluster.query('n1', 'GET a');
  return { cluster, connect, count, errorOf, main, pause, shard, stored, world };
}

/** A client's messenger with another `request`. */
const requesting =
  (wrap: (request: MessengerComponent['request']) => MessengerComponent['request']) =>
  (messenger: MessengerComponent): MessengerComponent =>
    Object.assign(Object.create(messenger) as MessengerComponent, {
      request: wrap(messenger.request.bind(messenger)),
    });

describe('cached results', () => {
  it('are released by every kind of writer, in the main group and in a shard', async () => {
    const { cluster, connect, count, main, shard, stored, world } = await setUp();
    const writers = [...names.map((name) => cluster.at(name)), await connect(), await connect(['gateway'])];
    for (const [to, databases] of [
      [0, main],
      [group, shard],
    ] as const) {
      // The seventh result reaches 64 KiB.
      for (const writer of writers)
        for (let i = 0; i < 7; i++) await world.settle(writer.query('ADD a 1', { group: to }));
      for (let i = 0; i < 7; i++)
        await world.settle(cluster.at('gateway').propose(Buffer.from('ADD b 1'), { group: to }));
      expect(await stored(databases)).toEqual([0, 0, 0]);
    }
    expect(await count()).toBe(42);
  });

  it('are released when a client stops, except those of openSession()', async () => {
    const { connect, count, stored, world } = await setUp();
    const client = await connect();
    const clientId = await world.settle(client.openSession());
    for (let sequence = 1; sequence <= 10; sequence++)
      await world.settle(client.query('ADD a 1', { session: { clientId, sequence } }));
    await world.settle(client.query('ADD a 1'));
    expect(await stored()).toEqual([11, 11, 11]);
    await world.settle(client.stop());
    expect(await stored()).toEqual([10, 10, 10]);

    let messenger!: MessengerComponent;
    const next = await connect(voters, (given) => (messenger = given));
    const session = { clientId, sequence: 10 };
    const responses = [];
    for (const owner of ['client/web', 'client/web#guess', 'client/other#guess'])
      responses.push(
        await world.settle(
          tryControl(
            messenger,
            'n1',
            controlMessages.releaseResults,
            { group: 0, session, owner },
            { timeoutMs: 5000 },
          ),
        ),
      );
    const forbidden = { value: { failure: { code: 'MANAGER_SESSION_FORBIDDEN' } } };
    expect(responses).toMatchObject([forbidden, { type: 'response' }, forbidden]);
    expect((await world.settle(next.query('ADD a 1', { session }))).rows[0]?.[0]).toBe(10);
    expect(await count()).toBe(11);
  });

  it('stay while an earlier write is in doubt, and a delayed retry is not applied after their release', async () => {
    const { connect, count, stored, world } = await setUp();
    let [isLosing, replay] = [true, null as (() => Promise<unknown>) | null];
    const client = await connect(
      voters,
      requesting((request) => async (to, type, bytes, options) => {
        const copy = bytes.slice();
        const isFirst = type === controlTypeIds.queries && Buffer.from(bytes).includes('ADD a 100');
        const response = await request(to, type, bytes, options);
        if (!isFirst || !isLosing || Buffer.from(response).includes('SESSION_REQUIRED')) return response;
        replay = () => request(to, type, copy, options);
        throw new RemoteHandlerError(to, 'LOST', 'The response was lost.');
      }),
    );
    const first = client.query('ADD a 100');
    await stored();
    for (let i = 0; i < 10; i++) await world.settle(client.query('ADD a 1'));
    expect(await stored()).toEqual([11, 11, 11]);
    isLosing = false;
    expect((await world.settle(first)).rows[0]?.[0]).toBe(100);
    expect(await stored()).toEqual([0, 0, 0]);
    expect(
      Buffer.from((await world.settle(replay?.() ?? Promise.resolve())) as Uint8Array).includes(
        'RAFT_SEQUENCE_TOO_OLD',
      ),
    ).toBe(true);
    expect(await count()).toBe(110);
  });

  it('are released while a replica is down, which does the same when it catches up', async () => {
    const { cluster, connect, stored, world } = await setUp();
    const client = await connect();
    world.crash('n3');
    await stored();
    await world.settle(client.query('ADD a 1'));
    await world.settle(client.stop());
    await cluster.start('n3');
    await cluster.untilReady('n3');
    expect([await stored(), await cluster.query('n3', 'GET a')]).toEqual([[0, 0, 0], 1]);
  });

  it('delay the stop of a client by a second at most', async () => {
    const { cluster, connect, world } = await setUp();
    const client = await connect();
    await world.settle(client.query('ADD a 1'));
    for (const name of names) world.crash(name);
    expect((await cluster.outcome(client.stop())).tookMs).toBeLessThan(1100);
  });
});

describe('the error of an applied write says stateChanged', () => {
  it.each([
    ['is too large', 'x'.repeat(17 * 2 ** 20)],
    ['has an invalid value', new Date(0)],
  ])('if its result %s', async (_, padding) => {
    const { cluster, connect, count, errorOf, main, shard } = await setUp();
    for (const database of [...main.values(), ...shard.values()]) database.padding = padding;
    for (const writer of [cluster.at('gateway'), await connect(), await connect(['gateway'])])
      for (const to of [0, group])
        expect(await errorOf(writer.query('ADD a 1', { group: to }))).toMatchObject({
          stateChanged: true,
          retry: 'useless',
        });
    expect(await count()).toBe(3);
  });

  it('after a timeout or an abort, but not for a read', async () => {
    const { cluster, connect, count, errorOf, main, pause, world } = await setUp();
    const writers = [...names.map((name) => cluster.at(name)), await connect()];
    for (const writer of writers) await world.settle(writer.query('ADD a 0'));
    for (const database of main.values()) database.later = (finish) => world.after(500, finish);
    for (const writer of writers) {
      expect(await errorOf(writer.query('ADD a 1', { timeoutMs: 80 }))).toMatchObject({ stateChanged: true });
      const abort = new AbortController();
      world.after(80, () => abort.abort());
      expect(await errorOf(writer.query('ADD a 1', { signal: abort.signal }))).toMatchObject({
        stateChanged: true,
      });
    }
    const node = cluster.at('n1');
    expect(await errorOf(node.propose(Buffer.from('ADD a 1'), { timeoutMs: 80 }))).toMatchObject({
      stateChanged: true,
    });
    expect(await errorOf(node.query('GET a', { consistency: 'linearizable', timeoutMs: 20 }))).toMatchObject({
      stateChanged: false,
    });
    await pause(2000);
    expect(await count()).toBe(11);
  });

  it('if its retry is refused, but not if the retry returns its rejection', async () => {
    const { cluster, connect, count, errorOf } = await setUp();
    let afterLoss: (() => void) | null = null;
    const client = await connect(
      voters,
      requesting((request) => async (to, type, bytes, options) => {
        const response = await request(to, type, bytes, options);
        if (
          type !== controlTypeIds.queries ||
          afterLoss === null ||
          Buffer.from(response).includes('SESSION_REQUIRED')
        )
          return response;
        afterLoss();
        afterLoss = null;
        throw new RemoteHandlerError(to, 'LOST', 'The response was lost.');
      }),
    );
    afterLoss = () => undefined;
    expect(await errorOf(client.query('SET b -1'))).toMatchObject({
      code: 'KV_NEGATIVE',
      stateChanged: false,
    });
    const failure = {
      code: 'APP_FORBIDDEN',
      fault: 'caller',
      message: 'No.',
      advice: '',
      retry: 'useless',
      stateChanged: false,
    } as const;
    const removers: (() => void)[] = [];
    afterLoss = () => {
      for (const nodeId of voters)
        removers.push(
          cluster.at(nodeId).onMessage('Query', () => ({ kind: 'QueryResult', nodeId, failure })),
        );
    };
    expect(await errorOf(client.query('ADD a 1'))).toMatchObject({
      code: 'APP_FORBIDDEN',
      stateChanged: true,
    });
    for (const remove of removers) remove();
    expect(await count()).toBe(1);
  });
});
