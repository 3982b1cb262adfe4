/** The calls of a storage engine behind `engineDatabase()`. The nodes are simulated, but the adapter locks a real directory. */
import { createHook } from 'node:async_hooks';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { systemClock } from '@cluster/core/node';
import { World } from '@cluster/sim';
import { expect, onTestFinished, vi } from 'vitest';
import { engineDatabase, type EngineRequest, type QueryEngine } from '../../src/node.ts';
import { fail, hang, Nodes, overridable, tooManyBytes } from './nodes.ts';
import { outcome, resultIgnored, type Row, synchronous } from './table.ts';

type Engine = QueryEngine<[string, string]>;

const stepMs = 50;

/** Virtual time stands still while a real file operation is in flight. */
class WorldWithFiles extends World {
  readonly #inFlight = new Set<number>();
  /** `process.getActiveResourcesInfo()` omits some file operations on Node 26. */
  readonly hook = createHook({
    init: (id, type) => {
      if (/^(FSREQ|FILEHANDLECLOSEREQ)/.test(type)) this.#inFlight.add(id);
    },
    after: (id) => void this.#inFlight.delete(id),
  }).enable();

  override async pass(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= stepMs) {
      await super.pass(Math.min(stepMs, leftMs));
      do await setImmediate();
      while (this.#inFlight.size > 0);
    }
  }

  override async settle<T>(promise: PromiseLike<T>, withinMs = 60_000): Promise<T> {
    let isSettled = false;
    const settled = (): void => void (isSettled = true);
    promise.then(settled, settled);
    for (let leftMs = withinMs; leftMs > 0; leftMs -= stepMs) {
      await this.pass(stepMs);
      if (isSettled) return promise;
    }
    throw new Error(`the promise did not settle within ${withinMs} ms`);
  }
}

/** The node `a`, whose engine has the commands `PUT key` and `COUNT`. */
class EngineNode extends Nodes {
  readonly data = new Map<string, string>();
  readonly metadata = new Map<string, Uint8Array>();
  readonly lifecycle: string[] = [];
  bugs = (_plain: Engine): Partial<Engine> => ({});
  beforeOpen = (): unknown => undefined;
  classify = ({ statement }: EngineRequest): 'read' | 'write' => (statement === 'COUNT' ? 'read' : 'write');
  #writes = 0;

  constructor() {
    super(['a']);
    const dir = mkdtempSync(join(tmpdir(), 'user-code-'));
    const timers = vi
      .spyOn(systemClock, 'setTimer')
      .mockImplementation((ms, run) => this.world.after(ms, run));
    this.createOptions = () => ({
      database: engineDatabase({
        dir,
        open: () => this.#open(),
        classify: (request) => this.classify(request),
      }),
    });
    onTestFinished(async () => {
      await this.stop().finally(() => {
        timers.mockRestore();
        (this.world as WorldWithFiles).hook.disable();
      });
      rmSync(dir, { recursive: true });
    });
  }

  static start(): Promise<EngineNode> {
    return new EngineNode().ready({ coordination: false, raft: { snapshotEntries: 4, logTailEntries: 0 } });
  }

  protected override createWorld(): World {
    return new WorldWithFiles({ seed: 7 });
  }

  put(timeoutMs = 5000) {
    return this.a.query('PUT', { params: [`key-${this.#writes++}`], timeoutMs });
  }

  async putAll(count: number): Promise<void> {
    for (let n = 0; n < count; n++) await this.world.settle(this.put());
  }

  async count(): Promise<unknown> {
    return (await this.world.settle(this.a.query('COUNT', { consistency: 'linearizable' }))).rows[0]?.[0];
  }

  async problem(): Promise<string | undefined> {
    return (await this.failing('a'))['snapshots'];
  }

  /** The adapter may wait for a call in flight as long as `stop()` does. */
  async stop(): Promise<void> {
    await this.world.settle(this.a.stop());
    await this.world.pass(500);
  }

  /** Stops the node, and begins its next start. */
  async restart(prepare: () => unknown): Promise<{ readonly started: Promise<void> }> {
    await this.stop();
    this.world.crash('a');
    prepare();
    this.world.restart('a');
    const started = this.a.start();
    started.catch(() => undefined);
    return { started };
  }

  /** Restarts the node with an empty engine and a snapshot, which it has to install. */
  async reinstall(bugs: EngineNode['bugs']): Promise<{ readonly started: Promise<void> }> {
    // The snapshot file stays while no flush covers it.
    this.bugs = () => ({ flush: fail });
    await this.putAll(1);
    await this.world.settle(this.a.backup('backup'));
    return this.restart(() => {
      this.data.clear();
      this.metadata.clear();
      this.bugs = bugs;
    });
  }

  async #open(): Promise<Engine> {
    await this.beforeOpen();
    const { data, metadata } = this;
    this.lifecycle.push('open');
    const plain: Engine = {
      apply(batch) {
        for (const { command } of batch.entries) data.set(String(command.params[0]), '');
        for (const [key, value] of batch.complete(batch.entries.map(() => undefined)))
          if (value === null) metadata.delete(key);
          else metadata.set(key, value);
      },
      read: () => ({ columns: ['count'], rows: [[data.size]] }),
      metadata: () => [...metadata.values()],
      snapshot: () => [...data],
      async install(batches) {
        data.clear();
        metadata.clear();
        for await (const records of batches) for (const record of records) data.set(...record);
      },
      flush: () => undefined,
      close: () => this.lifecycle.push('close'),
    };
    return overridable(plain, () => this.bugs(plain));
  }
}

async function withData(): Promise<EngineNode> {
  const node = await EngineNode.start();
  await node.putAll(2);
  return node;
}

const untilAborted = (signal: AbortSignal | undefined): Promise<unknown> =>
  new Promise((resolve) => signal?.addEventListener('abort', resolve));

const slowStop = 'stop timed out';

/** A call that opens the engine. @param inject makes it run `before` first. */
const openingRow = (
  call: string,
  inject: (node: EngineNode, before: () => unknown) => void,
): Omit<Row, 'returnsTooMuch'> => ({
  call,
  throws: outcome('start() fails with its error, and no engine stays open', async () => {
    const node = await withData();
    const { started } = await node.restart(() => inject(node, fail));
    expect((await node.errorOf(started)).message).toContain(`${call}: store is down`);
    expect(node.lifecycle.at(-1)).toBe('close');
  }),
  hangs: outcome('start() waits for it and stop() times out, and each logs that', async () => {
    const node = await withData();
    const { started } = await node.restart(() => inject(node, hang));
    expect(await node.isPending(started, 5000)).toBe(true);
    expect(node.log).toMatch(/has not completed after 2 s.*restore\(\)/);
    await node.stop();
    expect(node.log).toContain(slowStop);
  }),
  returnsLate: outcome('an engine that opens after stop() is closed', async () => {
    const node = await withData();
    await node.restart(() => inject(node, () => node.world.wait(8000)));
    await node.world.pass(1000);
    await node.stop();
    await node.world.pass(3000);
    expect(node.lifecycle).toEqual(['open', 'close', 'open', 'close']);
  }),
});

export const engineRows: readonly Row[] = [
  {
    ...openingRow('open()', (node, before) => (node.beforeOpen = before)),
    returnsTooMuch: outcome('an engine with data that was never replicated is refused', async () => {
      const node = await withData();
      const { started } = await node.restart(() => node.metadata.clear());
      expect((await node.errorOf(started)).line).toContain('no replication metadata');
      expect(node.data.size).toBe(2);
    }),
  },
  {
    ...openingRow('metadata()', (node, before) => {
      node.bugs = (plain) => ({ metadata: () => Promise.resolve(before()).then(() => plain.metadata()) });
    }),
    returnsTooMuch: outcome(
      'a value that is not ours counts as corruption, and nothing is served',
      async () => {
        const node = await withData();
        const { started } = await node.restart(() => node.metadata.set('x', Uint8Array.of(1)));
        await node.world.settle(started).catch(() => undefined);
        await node.errorOf(node.a.query('COUNT', { timeoutMs: 1000 }));
        expect(node.log).toContain('wrong checksum');
      },
    ),
  },
  {
    call: 'classify()',
    throws: outcome('the caller gets the error, and nothing is written', async () => {
      const node = await withData();
      node.classify = fail;
      expect(await node.errorOf(node.put())).toMatchObject({ message: 'classify() threw: store is down' });
      expect(node.data.size).toBe(2);
    }),
    ...synchronous,
    returnsTooMuch: outcome('any other result rejects the request', async () => {
      const node = await withData();
      node.classify = () => ['read', 'write'] as never;
      expect((await node.errorOf(node.put())).code).toBe('MANAGER_ARGUMENT_INVALID');
    }),
  },
  {
    call: 'apply()',
    throws: outcome('the replica stops and names the entry; a fixed `apply` resumes there', async () => {
      const node = await withData();
      node.bugs = () => ({ apply: fail });
      expect(await node.errorOf(node.put())).toMatchObject({ retry: 'unsafe', stateChanged: true });
      expect(node.a.survives().advice).toMatch(
        /apply\(\) of entry \d+: store is down.*deploy a fixed `apply`/,
      );
      const { started } = await node.restart(() => (node.bugs = () => ({})));
      await node.world.settle(started);
      expect(await node.count()).toBe(3);
    }),
    hangs: outcome('the write times out, the entry is logged, and stop() closes the engine', async () => {
      const node = await withData();
      node.bugs = () => ({ apply: hang });
      expect(await node.errorOf(node.put())).toMatchObject({ retry: 'unsafe', stateChanged: true });
      expect(node.log).toMatch(/has not completed after 2 s.*apply\(\) of entry/);
      await node.stop();
      expect(node.lifecycle).toEqual(['open', 'close']);
    }),
    returnsLate: outcome('a batch that commits during stop() is not applied again', async () => {
      const node = await withData();
      const applied: unknown[] = [];
      node.bugs = (plain) => ({
        apply: (batch) => node.after(3000, () => applied.push(...batch.entries) + Number(plain.apply(batch))),
      });
      await node.errorOf(node.put(1000));
      await node.world.settle((await node.restart(() => undefined)).started);
      expect([await node.count(), applied.length]).toEqual([3, 1]);
    }),
    returnsTooMuch: outcome('more results than entries stop the replica', async () => {
      const node = await withData();
      node.bugs = () => ({ apply: (batch) => batch.complete([{}, {}]) });
      await node.errorOf(node.put());
      expect((await node.failing('a'))['log']).toContain('needs an array of 1 results');
    }),
  },
  {
    call: 'read()',
    throws: outcome('the caller gets the error, and the replica continues', async () => {
      const node = await withData();
      node.bugs = () => ({ read: fail });
      expect((await node.errorOf(node.a.query('COUNT'))).message).toBe('store is down');
      await node.putAll(1);
    }),
    hangs: outcome('the query times out, its signal aborts, and stop() closes the engine', async () => {
      const node = await withData();
      const signals: AbortSignal[] = [];
      node.bugs = () => ({ read: (_request, signal) => (signals.push(signal), hang()) });
      expect(await node.errorOf(node.a.query('COUNT', { timeoutMs: 1000 }))).toMatchObject({
        stateChanged: false,
      });
      expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
      await node.stop();
      expect(node.lifecycle).toEqual(['open', 'close']);
    }),
    returnsLate: outcome('its rows are dropped, and stop() waits for it', async () => {
      const node = await withData();
      node.bugs = () => ({
        read: () => node.after(3000, () => ({ columns: [], rows: [[node.lifecycle.push('read')]] })),
      });
      await node.errorOf(node.a.query('COUNT', { timeoutMs: 1000 }));
      await node.stop();
      expect(node.lifecycle).toEqual(['open', 'read', 'close']);
    }),
    returnsTooMuch: outcome('a caller on the node gets all rows', async () => {
      const node = await withData();
      node.bugs = () => ({ read: () => ({ columns: ['blob'], rows: [[new Uint8Array(tooManyBytes)]] }) });
      expect(((await node.count()) as Uint8Array).length).toBe(tooManyBytes);
    }),
  },
  {
    call: 'snapshot()',
    throws: outcome('the backup fails with its error, and the replica continues', async () => {
      const node = await withData();
      node.bugs = () => ({ snapshot: fail });
      expect((await node.errorOf(node.a.backup('backup'))).message).toContain('store is down');
      await node.putAll(1);
    }),
    hangs: outcome(
      'the `snapshots` check fails; stop() aborts it, and keeps no partial snapshot',
      async () => {
        const node = await withData();
        node.bugs = () => ({
          async *snapshot(signal) {
            yield ['key-0', ''];
            await untilAborted(signal);
            node.lifecycle.push('aborted');
          },
        });
        const backup = node.a.backup('backup').catch(() => 'failed');
        await node.world.pass(70_000);
        expect(await node.problem()).toContain('no progress in next() of a snapshot');
        await node.putAll(1);
        await node.stop();
        expect([await backup, ...node.lifecycle]).toEqual(['failed', 'open', 'aborted', 'close']);
      },
    ),
    returnsLate: outcome('a snapshot that takes minutes is healthy while it yields records', async () => {
      const node = await withData();
      node.bugs = () => ({
        async *snapshot() {
          for (let n = 0; n < 4; n++) yield node.after<[string, string]>(n && 40_000, () => [`key-${n}`, '']);
        },
      });
      await node.world.settle(node.a.backup('backup'), 200_000);
      expect(node.log).not.toContain('no progress');
    }),
    returnsTooMuch: outcome('a record above the message limit is stored and installed whole', async () => {
      const node = await withData();
      node.data.set('large', 'x'.repeat(tooManyBytes));
      await node.world.settle((await node.reinstall(() => ({}))).started);
      expect(node.data.get('large')?.length).toBe(tooManyBytes);
    }),
  },
  {
    call: 'install()',
    throws: outcome('the replica stops, and the next start repeats the install', async () => {
      const node = await withData();
      const { started } = await node.reinstall(() => ({ install: fail }));
      expect((await node.errorOf(started)).message).toContain('install(): store is down');
      await node.world.settle((await node.restart(() => (node.bugs = () => ({})))).started);
      expect(await node.count()).toBe(3);
    }),
    hangs: outcome('it is logged, the node is not ready, and stop() aborts it', async () => {
      const node = await withData();
      const { started } = await node.reinstall(() => ({
        install: (_batches, signal) => untilAborted(signal).then(() => node.lifecycle.push('aborted')),
      }));
      expect(await node.isPending(started, 5000)).toBe(true);
      expect(node.log).toMatch(/has not completed after 2 s.*install\(\)/);
      expect(await node.isReady('a')).toBe(false);
      await node.stop();
      expect(node.lifecycle.slice(-2)).toEqual(['aborted', 'close']);
    }),
    returnsLate: outcome(
      'an install that returns during stop() does not count, and is repeated',
      async () => {
        const node = await withData();
        await node.reinstall(() => ({
          async install(batches, signal) {
            for await (const records of batches) expect(records).toHaveLength(3);
            await untilAborted(signal);
          },
        }));
        await node.world.pass(5000);
        await node.world.settle((await node.restart(() => (node.bugs = () => ({})))).started);
        expect(await node.count()).toBe(3);
      },
    ),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'flush()',
    throws: outcome('it is retried, and the `snapshots` check fails meanwhile', async () => {
      const node = await withData();
      node.bugs = () => ({ flush: fail });
      await node.putAll(5);
      await node.world.pass(8000);
      expect(await node.problem()).toContain('store is down');
    }),
    hangs: outcome('writes continue, the `snapshots` check fails, and stop() closes the engine', async () => {
      const node = await withData();
      node.bugs = () => ({ flush: hang });
      await node.putAll(10);
      await node.world.pass(65_000);
      expect(await node.problem()).toContain('no progress in snapshots.flush()');
      expect(await node.isReady('a')).toBe(true);
      await node.stop();
      expect(node.lifecycle).toEqual(['open', 'close']);
    }),
    returnsLate: outcome('the `snapshots` check recovers', async () => {
      const node = await withData();
      node.bugs = () => ({ flush: () => node.world.wait(70_000) });
      await node.putAll(5);
      await node.world.pass(65_000);
      expect(await node.problem()).toContain('no progress');
      await node.world.pass(10_000);
      expect(await node.problem()).toBeUndefined();
    }),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'close()',
    throws: outcome('it is logged, and the directory is unlocked', async () => {
      const node = await withData();
      node.bugs = () => ({ close: fail });
      await node.world.settle((await node.restart(() => (node.bugs = () => ({})))).started);
      expect(node.log).toMatch(/did not close cleanly.*store is down/);
    }),
    hangs: outcome('stop() times out, and logs that', async () => {
      const node = await withData();
      node.bugs = () => ({ close: hang });
      await node.stop();
      expect(node.log).toContain(slowStop);
    }),
    returnsLate: outcome('the directory stays locked until it returns', async () => {
      const node = await withData();
      node.bugs = (plain) => ({ close: () => node.after(20_000, () => plain.close()) });
      const { started } = await node.restart(() => (node.bugs = () => ({})));
      expect((await node.errorOf(started)).message).toContain('in use');
      await node.world.pass(20_000);
      await node.world.settle((await node.restart(() => undefined)).started);
      expect(node.lifecycle).toEqual(['open', 'close', 'open']);
    }),
    returnsTooMuch: resultIgnored,
  },
];
