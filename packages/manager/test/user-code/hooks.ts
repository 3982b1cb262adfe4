/** Listeners and other functions that a program passes as options. */
import { setImmediate } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { startTrace } from '@cluster/core/node';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, onTestFinished } from 'vitest';
import type { ReplicaMap, RollingRestartOptions } from '../../src/index.ts';
import { ClusterNetworkManager, type CreateOptions } from '../../src/node.ts';
import { fail, hang, Nodes } from './nodes.ts';
import { outcome, resultIgnored, type Row, synchronous } from './table.ts';

const withDatabase = () => ({ database: new KvDatabase() });

/** A callback that is not awaited, on a real node. */
function listenerRow(
  call: string,
  optionsOf: (listener: () => unknown) => CreateOptions | Promise<CreateOptions>,
  register?: (node: ClusterNetworkManager, listener: () => unknown) => unknown,
): Row {
  const run = async (misbehave: () => unknown): Promise<void> => {
    let calls = 0;
    const listener = (): unknown => (calls++, misbehave());
    const node = await ClusterNetworkManager.create({
      logger: silentLogger,
      inMemory: true,
      ...withDatabase(),
      ...(await optionsOf(listener)),
    });
    onTestFinished(() => node.stop());
    register?.(node, listener);
    await node.start();
    expect((await node.query('ADD x 1', { timeoutMs: 30_000 })).rows).toEqual([[1]]);
    await node.stop();
    expect(calls).toBeGreaterThan(1);
  };
  return {
    call,
    throws: outcome('the node continues, and calls it again', async () => {
      await run(fail);
      await run(async () => fail());
    }),
    hangs: outcome('nothing waits for it', () => run(hang)),
    returnsLate: outcome('its error after stop() is no unhandled rejection', async () => {
      let resolve = (): void => undefined;
      const promise = new Promise<void>((given) => (resolve = given));
      await run(() => promise.then(fail));
      resolve();
      await setImmediate();
    }),
    returnsTooMuch: resultIgnored,
  };
}

async function readWith(replicas: ReplicaMap): Promise<Nodes> {
  const nodes = await new Nodes(['a'], () => ({ ...withDatabase(), replicas })).ready();
  await nodes.query('a', 'ADD x 1');
  expect((await nodes.world.settle(nodes.a.query('GET x', { key: 'x' }))).rows).toEqual([[1]]);
  return nodes;
}

/** Runs a rolling restart that must halt, and checks that the cluster still serves writes. */
async function haltedRestart(optionsOf: (nodes: Nodes) => Partial<RollingRestartOptions>) {
  const nodes = await new Nodes(['a', 'b', 'c'], withDatabase).ready();
  const [signals, options] = [[] as AbortSignal[], optionsOf(nodes)];
  const restart: RollingRestartOptions['restart'] = async (node, context) => {
    signals.push(context.signal);
    await options.restart?.(node, context);
  };
  const error = await nodes.errorOf(
    nodes.a.rollingRestart({ ...options, restart, soakMs: 0, timeoutMs: 10_000 }),
  );
  await nodes.world.pass(10_000);
  expect(await nodes.query('a', 'ADD x 1')).toBe(1);
  return { error, signals };
}

export const hookRows: readonly Row[] = [
  listenerRow('a logger', (log) => ({ logger: { log } })),
  listenerRow(
    'an event listener',
    () => ({}),
    (node, listener) => node.onEvent(listener),
  ),
  listenerRow('onStep() of a shared trace', async (onStep) => {
    const trace = await startTrace({ onStep, logger: silentLogger });
    onTestFinished(() => trace.stop());
    return { trace };
  }),
  {
    call: 'the callback of forClient()',
    throws: outcome('the caller gets the error', async () => {
      const nodes = await new Nodes(['a']).ready({ coordination: false });
      await expect(async () => nodes.a.forClient('web', fail)).rejects.toThrow('store is down');
    }),
    hangs: outcome('only its own caller waits, and the node can leave', async () => {
      const nodes = await new Nodes(['a']).ready({ coordination: false });
      expect(await nodes.isPending(nodes.a.forClient('web', hang), 1000)).toBe(true);
      await nodes.world.settle(nodes.a.leave());
    }),
    returnsLate: { impossible: 'it has no timeout' },
    returnsTooMuch: { impossible: 'its result goes to its caller in the same process, unread' },
  },
  {
    call: 'a replica map',
    throws: outcome('it is logged, and any replica serves the read', async () => {
      expect((await readWith({ replicasOf: fail })).log).toContain('replica map threw');
    }),
    ...synchronous,
    returnsTooMuch: outcome('unknown nodes are ignored', async () => {
      const replicas = [...Array.from({ length: 10_000 }, (_, n) => `unknown-${n}`), 'a'];
      await readWith({ replicasOf: () => replicas });
    }),
  },
  {
    call: 'restart() of a rolling restart',
    throws: outcome('the rolling restart halts with its error', async () => {
      const { error, signals } = await haltedRestart(() => ({ restart: fail }));
      expect([error.message, signals.length]).toEqual([expect.stringContaining('store is down'), 1]);
    }),
    hangs: outcome('the rolling restart halts at its timeout, and the signal aborts', async () => {
      const { signals } = await haltedRestart(() => ({ restart: hang }));
      expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    }),
    returnsLate: outcome('no further node is restarted', async () => {
      const { signals } = await haltedRestart((nodes) => ({ restart: () => nodes.world.wait(12_000) }));
      expect(signals).toHaveLength(1);
    }),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'onProgress() of a rolling restart',
    throws: outcome('the rolling restart halts with its error', async () => {
      const { error, signals } = await haltedRestart(() => ({ onProgress: fail }));
      expect([error.message, signals.length]).toEqual([expect.stringContaining('store is down'), 0]);
    }),
    hangs: outcome('nothing waits for it', async () => {
      const { signals } = await haltedRestart(() => ({ onProgress: (): unknown => hang(), restart: fail }));
      expect(signals).toHaveLength(1);
    }),
    returnsLate: outcome('its error after the end is no unhandled rejection', async () => {
      const { error } = await haltedRestart((nodes) => ({
        onProgress: (): unknown => nodes.after(8000, fail),
        restart: () => Promise.reject(new Error('no supervisor')),
      }));
      expect(error.message).toContain('no supervisor');
    }),
    returnsTooMuch: resultIgnored,
  },
];
