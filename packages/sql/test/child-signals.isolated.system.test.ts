// Terminals and process managers signal the child processes of a node too.
import { type ChildProcess, fork } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toPromise } from '@cluster/core/support';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { ReaderCalls } from '../src/node/threads/messages.ts';
import { startProcess } from '../src/node/threads/system-threads.ts';
import { Thread } from '../src/node/threads/thread.ts';
import { Replica } from './support/replica.ts';

vi.mock('node:child_process', { spy: true });

it.skipIf(process.platform === 'win32')(
  'a query survives the signals for the parent, while its process loads and afterwards',
  async () => {
    vi.stubEnv('NODE_OPTIONS', '--conditions=@cluster/source --import tsx');
    const directory = mkdtempSync(join(tmpdir(), 'sql-signals-'));
    const { path } = new Replica(join(directory, 'data.db'));
    const program = new URL('../src/node/worker.ts', import.meta.url);
    const thread = new Thread<ReaderCalls>(startProcess(program, { purpose: 'query', path }));
    onTestFinished(() => {
      thread.kill();
      vi.unstubAllEnvs();
      rmSync(directory, { recursive: true });
    });
    const children = (): ChildProcess[] => vi.mocked(fork).mock.results.map(({ value }) => value);
    const queryDuring = (...signals: readonly NodeJS.Signals[]): Promise<unknown> =>
      toPromise((done) => {
        for (const signal of signals) children().at(-1)?.kill(signal);
        thread.call('read', [{ sql: 'SELECT 1', params: [] }, 1000], done);
      });
    expect(await queryDuring('SIGINT')).toMatchObject({ ok: true });
    expect(await queryDuring('SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2')).toMatchObject({
      ok: true,
    });
    expect(children().map(({ signalCode }) => signalCode)).toEqual(['SIGINT', null]);
    await expect(queryDuring('SIGKILL')).rejects.toMatchObject({ code: 'SQL_DATABASE_FAILED' });
  },
);
