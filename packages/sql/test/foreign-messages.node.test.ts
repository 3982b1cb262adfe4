/** Others post on the channels of our threads and processes, as Node does under `--watch`. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import { sharedWriters } from '../src/node/threads/system-threads.ts';
import { programOfSources } from './support/worker-program.ts';

it(
  'a thread passes on only its own replies, outside the context of its creator',
  { timeout: 60_000 },
  async () => {
    vi.stubEnv('NODE_OPTIONS', '--conditions=@cluster/source');
    const directory = mkdtempSync(join(tmpdir(), 'sql-foreign-'));
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(directory, { recursive: true });
    });
    const foreign = [{ 'watch:import': ['file:///a.js'] }, null, 1, { id: 1, kind: 'exit' }];
    const program = programOfSources(directory);
    appendFileSync(
      program,
      `for (const one of ${JSON.stringify(foreign)}) (await import('node:worker_threads')).parentPort.postMessage(one);`,
    );
    const started = new Promise<Worker>((resolve) => process.once('worker', resolve));
    const user = new AsyncLocalStorage<string>();
    const data = { purpose: 'writers', finished: new SharedArrayBuffer(4) } as const;
    const port = user.run('ann', () => sharedWriters(program).startThread(data));
    const seen: unknown[] = [];
    port.on('message', () => seen.push(user.getStore()));
    port.on('error', (error) => seen.push(error));
    const worker = await started;
    const exited = new Promise<void>((resolve) => port.on('exit', resolve));
    for (const one of foreign) worker.postMessage(one);
    port.postMessage({ kind: 'ping' });
    port.postMessage({ kind: 'exit' });
    await exited;
    expect(seen).toEqual([undefined, undefined]);
  },
);
