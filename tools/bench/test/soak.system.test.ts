/** Real sockets: a slice of `pnpm soak`. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { soakTransport } from '@cluster/bench';

it('reliable delivery has no losses or duplicates and keeps the order within each priority while the connection is repeatedly cut', async () => {
  const result = await soakTransport({ messages: 20_000, reconnects: 10, seed: 7 });
  expect(result).toMatchObject({ ok: true, reconnects: 10, lost: 0, deliveredTwice: 0, outOfOrder: 0 });
});

it('lets its process exit', async () => {
  const source = join(import.meta.dirname, '../src/transport/soak.ts');
  const program = `const { soakTransport } = await import(process.argv[1]);
    console.log((await soakTransport({ messages: 2000, reconnects: 2, seed: 3 })).ok);`;
  const flags = ['--conditions=@cluster/source', '--import', 'tsx', '--input-type=module'];
  const limits = { timeout: 50_000, killSignal: 'SIGKILL' } as const;
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program, source], limits);
  expect(stdout).toBe('true\n');
});
