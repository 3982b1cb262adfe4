import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bundle, Remote, Supervisor } from '../src/index.ts';

const program = `
import { attachToParent, serveParent, tellParent } from './child.mjs';
const config = attachToParent();
await new Promise((resolve) => setTimeout(resolve, 50));
serveParent({
  add: (number) => (tellParent({ kind: 'adding' }), number + config.base),
  fail: () => Promise.reject(Object.assign(new Error('No space.'), { code: 'DISK_FULL' })),
  exit: () => process.exit(3),
});`;

it('serves a call that precedes the start, and rejects calls that fail or outlive the process', async () => {
  const [outdir, supervisor] = [mkdtempSync(join(tmpdir(), 'remote-')), new Supervisor()];
  onTestFinished(() => supervisor.killAll().then(() => rmSync(outdir, { recursive: true })));
  await bundle({ programs: { child: join(import.meta.dirname, '../src/child.ts') }, outdir });
  writeFileSync(join(outdir, 'program.mjs'), program);
  const messages: unknown[] = [];
  const remote = new Remote<{ kind: 'adding' }>(
    supervisor.startNode('n1', ['program.mjs'], { cwd: outdir, config: { base: 40 } }),
    (message) => messages.push(message),
  );
  expect([await remote.call('add', 2), messages]).toEqual([42, [{ kind: 'adding' }]]);
  await expect(remote.call('fail')).rejects.toThrow('n1: DISK_FULL: No space.');
  await expect(remote.call('absent')).rejects.toThrow('no method absent');
  for (const method of ['exit', 'add'])
    await expect(remote.call(method)).rejects.toThrow('n1 exited with code 3');
}, 60_000);
