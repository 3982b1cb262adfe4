/** Follows the guide "Start a cluster" with the packed packages, without SQL, on three network namespaces behind a firewall. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { makeNetwork, type Network, whyNoNamespaces } from '@cluster/nemesis';
import { run } from '@cluster/release';
import { beforeAll, describe, expect, it, onTestFailed, onTestFinished, vi } from 'vitest';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

interface Status {
  readonly isReady: boolean;
  readonly members: readonly string[];
  readonly leaderId: string | null;
  readonly locks: number;
  readonly messages: number;
}

const ids = ['n1', 'n2', 'n3'];
const packages = [
  'core',
  'swim',
  'transport',
  'raft',
  'balancer',
  'health',
  'leases',
  'sessions',
  'transactions',
  'manager',
  'cli',
];
const patience = { timeout: 120_000, interval: 100 };
const guide = readFileSync(join(root, 'docs/guides/start.md'), 'utf8');
const section = guide.slice(guide.indexOf('## Without a database'));
const [, program = ''] = /```js\n(.*?)```/s.exec(section) ?? [];
const [, certsArguments = ''] = /npx cluster (certs [^#\n]*)/.exec(guide) ?? [];

/** Appended to the program. Every holder of the lock appends its fencing token to one file, as long as it believes that it holds it. */
const load = `
const { appendFileSync } = await import('node:fs');
const { setTimeout: sleep } = await import('node:timers/promises');
const done = { locks: 0, messages: 0 };
const repeat = async (work) => {
  for (; node.state.startsWith('running'); await sleep(20)) await work().catch(() => undefined);
};
node.onMessage('Custom', () => undefined);
repeat(async () => {
  const lock = await node.locks.acquire('job', { timeoutMs: 2000 });
  for (let i = 0; i < 3 && lock.isHeld(); i++, await sleep(10)) appendFileSync('../history', lock.fencingToken + ' ' + process.pid + '\\n');
  await lock.release();
  done.locks++;
});
repeat(async () => {
  const route = await node.routeQuery('SELECT 1');
  await node.sendMessage(route.nodeId, { kind: 'Custom', topic: 'load' }).finally(() => route.done());
  done.messages++;
});
repeat(async () => {
  const { ready: isReady } = await node.healthCheck();
  const members = node.getAliveMembers().map(({ id }) => id).sort();
  console.log(JSON.stringify({ isReady, members, leaderId: node.leadership.leaderId, ...done }));
  await sleep(100);
});
`;

/** Lets out only packets to or from the documented ports. Routing rules need no packet filter. */
async function closeOtherPorts(network: Network, id: string): Promise<void> {
  const open = ['tcp dport 7000-7001', 'tcp sport 7000-7001', 'udp dport 7000'];
  const rules = [
    ...open.map((ports) => `priority 10 ipproto ${ports} lookup main`),
    'priority 20 to 10.0.0.0/24 blackhole',
  ];
  const [command = '', ...prefix] = network.prefix(id);
  for (const rule of rules) await run(command, [...prefix, 'ip', 'rule', 'add', ...rule.split(' ')], root);
}

it("the guide's program for three hosts has at most six lines", () => {
  expect(program.trim().split('\n').length).toBeLessThanOrEqual(6);
  expect(program).toContain('ClusterNetworkManager.create');
});

describe.skipIf(whyNoNamespaces() !== null && process.env['CI'] === undefined)(
  'on three network namespaces',
  () => {
    beforeAll(async () => {
      await packedRelease();
    }, packTimeoutMs);

    it(
      'the program forms one cluster, and keeps it and its lock exclusive while each node is redeployed under load',
      { timeout: 600_000 },
      async () => {
        const project = await installPacked(packages);
        const network = await makeNetwork(ids);
        const processes = new Map<string, ChildProcess>();
        const statuses = new Map<string, Status>();
        onTestFinished(() => {
          for (const child of processes.values()) child.kill('SIGKILL');
          network.remove();
          project.remove();
        });
        const runOn = (id: string, ...args: string[]) => {
          const [command = '', ...prefix] = network.prefix(id);
          return run(command, [...prefix, ...args], join(project.directory, id));
        };
        await project.run('node_modules/.bin/cluster', ...certsArguments.trim().split(' '));
        for (const id of ids) {
          mkdirSync(join(project.directory, id));
          for (const file of ['authority.crt', 'gossip.key', `${id}.crt`, `${id}.key`])
            cpSync(join(project.directory, 'secrets', file), join(project.directory, id, 'secrets', file));
          writeFileSync(join(project.directory, id, 'node.mjs'), program + load);
          await closeOtherPorts(network, id);
          // Every Docker host has this address too.
          await runOn(id, 'ip', 'address', 'add', '172.17.0.1/16', 'dev', 'eth0');
        }
        // The namespace of the nemesis's client gets a second address, which makes the advertised one ambiguous.
        const [enter = '', ...inClient] = network.prefix('client');
        await run(enter, [...inClient, 'ip', 'address', 'add', '10.0.1.1/24', 'dev', 'eth0'], root);
        const ambiguous = run(
          enter,
          [...inClient, process.execPath, 'node.mjs'],
          join(project.directory, 'n1'),
        );
        await expect(ambiguous).rejects.toThrow(/several addresses \(10.0.0.4, 10.0.1.1\): set `advertise`/);

        let errors = '';
        onTestFailed(() => void process.stderr.write(errors));
        const start = (id: string): void => {
          const [command = '', ...prefix] = network.prefix(id);
          const options = { cwd: join(project.directory, id), env: { PATH: process.env['PATH'] } };
          const child = spawn(command, [...prefix, process.execPath, 'node.mjs'], options);
          child.stderr.on('data', (text: Buffer) => (errors += `${id}: ${text.toString()}`));
          createInterface(child.stdout).on('line', (line) => statuses.set(id, JSON.parse(line) as Status));
          processes.set(id, child);
        };
        /** One cluster, in which every node gets the lock and sends messages. */
        const expectWorking = async (): Promise<void> => {
          const before = new Map(statuses);
          await vi.waitFor(() => {
            const leaderId = statuses.get('n1')?.leaderId ?? 'a leader';
            for (const id of ids) {
              const status = statuses.get(id);
              expect(status).toMatchObject({ isReady: true, members: ids, leaderId });
              for (const count of ['locks', 'messages'] as const)
                expect(status?.[count]).toBeGreaterThan((before.get(id)?.[count] ?? 0) + 5);
            }
          }, patience);
        };

        for (const id of ids) start(id);
        await expectWorking();
        await vi.waitFor(async () => {
          expect(await runOn('n2', '../node_modules/.bin/cluster', 'status')).toContain(
            'writes survive the loss of any one voter',
          );
        }, patience);
        for (const id of ids) {
          const child = processes.get(id) as ChildProcess;
          child.kill('SIGTERM');
          expect(await once(child, 'close')).toEqual([0, null]);
          statuses.delete(id);
          start(id);
          await expectWorking();
        }

        const history = readFileSync(join(project.directory, 'history'), 'utf8').trim().split('\n');
        const tokens = history.map((line) => Number.parseInt(line, 10));
        expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
        expect(new Set(history).size).toBe(new Set(tokens).size);
        expect(new Set(history.map((line) => line.split(' ')[1])).size).toBe(2 * ids.length);
      },
    );
  },
);
