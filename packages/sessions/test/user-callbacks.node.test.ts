import { systemClock as clock, systemWallClock as wallClock } from '@cluster/core/node';
import { expect, onTestFinished, test } from 'vitest';
import { localSessions, type OpenSession } from '../src/index.ts';

const reject = (): never => Promise.reject(new Error('store is down')) as never;
const handle = (request: Uint8Array): Uint8Array => request;

function serve(open: OpenSession) {
  const logged: string[] = [];
  const log = (_level: string, message: string, fields?: Readonly<Record<string, unknown>>): void =>
    void logged.push(`${message}: ${String(fields?.['error'])}`);
  const { sessions, stop } = localSessions({ clock, wallClock, logger: { log } });
  onTestFinished(stop);
  sessions.serve(open);
  return { sessions, logged };
}

test.each<[string, OpenSession]>([
  ['open', reject],
  ['save', () => ({ handle, save: reject })],
])('an async %s() fails the request, and its rejection is logged', async (name, open) => {
  const { sessions, logged } = serve(open);
  await expect(sessions.call('s', new Uint8Array(0), { timeoutMs: 30_000 })).rejects.toMatchObject({
    code: 'MANAGER_SESSION_FAILED',
    message: expect.stringContaining(`${name}() returned a promise`),
  });
  expect(logged).toEqual([expect.stringMatching(`^session ${name}\\(\\) threw: .*store is down`)]);
});

test('an async close() that rejects is logged, and the session ends', async () => {
  const { sessions, logged } = serve(() => ({ handle, close: reject }));
  await sessions.call('s', new Uint8Array(0), { timeoutMs: 30_000 });
  await sessions.end('s');
  await expect.poll(() => logged).toEqual([expect.stringMatching(/^session close\(\) threw/)]);
  expect(await sessions.get('s')).toBeNull();
});
