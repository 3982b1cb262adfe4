import { realpathSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { afterEach, expect, it } from 'vitest';
import { Supervisor } from '../src/index.ts';

const supervisor = new Supervisor();
const idle = ['-e', 'setInterval(() => {}, 1000)'];
afterEach(() => supervisor.killAll());

it('reports an unexpected exit with its code and standard error', async () => {
  const failures: string[] = [];
  const script = 'console.error("disk full"); process.exitCode = 3';
  const child = supervisor.startNode('n1', ['-e', script], { onFailure: (text) => failures.push(text) });
  await child.exited;
  expect(failures).toEqual(['n1 exited with code 3. disk full']);
  expect(child.running).toBe(false);
});

it('reports a program that cannot be started', async () => {
  const failures: string[] = [];
  await supervisor.start('etcd', ['/no/such/program'], { onFailure: (text) => failures.push(text) }).exited;
  expect(failures).toEqual(['etcd could not be started: spawn /no/such/program ENOENT.']);
});

it('exchanges messages and passes on lines of output', async () => {
  const script = 'process.on("message", (bytes) => { console.log(process.env.WORD); process.send(bytes); })';
  const lines: string[] = [];
  const child = supervisor.startNode<Uint8Array, Uint8Array>('echo', ['-e', script], {
    env: { WORD: 'received' },
    onLine: (line) => lines.push(line),
  });
  child.send(Uint8Array.of(1, 2));
  expect([...(await new Promise<Uint8Array>((resolve) => child.onMessage(resolve)))]).toEqual([1, 2]);
  await expect.poll(() => lines).toEqual(['received']);
});

it('gives isolated children only PATH, a home and their own variables', async () => {
  const directory = realpathSync(tmpdir());
  // A Node from conda does not start if its default OpenSSL configuration is unreadable.
  const isolated = Supervisor.isolated(directory, { OPENSSL_CONF: devNull });
  const command = [process.execPath, '-p', '[process.cwd(), ...Object.keys(process.env).sort()].join()'];
  const expected = `${directory},HOME,OPENSSL_CONF,PATH\n`;
  expect(await isolated.run(...command)).toBe(expected);
  const child = isolated.start('printer', command);
  await expect.poll(() => child.output, { timeout: 60_000 }).toBe(expected);
});

it('kills a child that ignores SIGTERM after the grace period', async () => {
  const script = 'process.on("SIGTERM", () => {}).on("message", () => {}).send("ready")';
  const child = supervisor.startNode('stubborn', ['-e', script]);
  await new Promise((resolve) => child.onMessage(resolve));
  expect([child.exit, await child.stop('SIGTERM', 10)]).toEqual([null, 'SIGKILL']);
});

it('kills running and suspended children, and reports neither as a failure', async () => {
  const failures: string[] = [];
  const children = ['a', 'b'].map((name) =>
    supervisor.startNode(name, idle, { onFailure: (text) => failures.push(text) }),
  );
  children[1]?.kill('SIGSTOP');
  expect(supervisor.pids).toEqual(children.map(({ pid }) => pid));
  await supervisor.killAll();
  expect([supervisor.pids, failures, children.map(({ running }) => running)]).toEqual([
    [],
    [],
    [false, false],
  ]);
});
