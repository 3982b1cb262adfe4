/** Real sockets and directories: current nodes and clients meet the nodes of releases before 0.10. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '@cluster/manager/certificates';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { freePorts, historyHas } from '@cluster/programs';
import { decode, encode, until } from '@cluster/sim/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { currentPackages, type Packages, type Release, releasedPackages, releases } from './released.ts';

const clusterName = 'mixed';
const voters = ['n1', 'n2', 'n3'];
const patiently = { timeoutMs: 30_000 };
/** Longer than a new node waits for an existing cluster, and then for more nodes. */
const bootstrapMs = 12_000;
const advice = /runs a release before 0\.10: upgrade it to 0\.10 first/;

const previous = releases.find(({ version }) => version === '0.10') as Release;
/** 0.7 is refused in the handshake, and 0.9 after a probe. */
const inCi = new Set(['0.7', '0.9']);
const hasHistory = await historyHas((releases[0] as Release).commit);
const authority = await createAuthority();
let directory = '';
let [current, supported] = [] as unknown as [Packages, Packages];

interface Node {
  readonly manager: ClusterNetworkManager;
  readonly commands: readonly string[];
  readonly logged: readonly string[];
  readonly address: string;
}

/** The nodes of one test. Each data directory keeps its port. */
class Machines {
  readonly #root: string;
  readonly #ports = new Map<string, number>();

  constructor(root: string) {
    this.#root = root;
  }

  static async create(): Promise<Machines> {
    return new Machines(await mkdtemp(join(directory, 'data-')));
  }

  async start(packages: Packages, nodeId: string, options: CreateOptions = {}, disk = nodeId): Promise<Node> {
    const [port = 0] = this.#ports.has(disk) ? [this.#ports.get(disk)] : await freePorts(1);
    this.#ports.set(disk, port);
    const [commands, logged, address] = [[] as string[], [] as string[], `127.0.0.1:${port}`];
    const manager = await packages.ClusterNetworkManager.create({
      nodeId,
      clusterName,
      tls: await issueNodeCertificate(authority, { clusterName, nodeId }),
      gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
      dataDir: join(this.#root, disk),
      bind: address,
      logger: {
        log: (_level: string, message: string, fields?: Readonly<Record<string, unknown>>) =>
          void logged.push(`${message}: ${String(fields?.['reason'])}`),
      },
      stateMachine: {
        restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
        apply: ({ entries }, done) => {
          for (const { command } of entries) commands.push(decode(command));
          done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
        },
      },
      ...options,
    });
    onTestFinished(() => manager.stop());
    await manager.start();
    return { manager, commands, logged, address };
  }

  /** Three voters that have applied this command. */
  async cluster(packages: Packages, command: string): Promise<readonly [Node, Node, Node]> {
    const nodes = (await Promise.all(voters.map((id) => this.start(packages, id, { voters })))) as [
      Node,
      Node,
      Node,
    ];
    await Promise.all(nodes.slice(1).map(({ manager }) => manager.joinCluster([nodes[0].address])));
    await expectWrite(nodes, command);
    return nodes;
  }
}

async function expectWrite(nodes: readonly Node[], command: string): Promise<void> {
  await (nodes[0] as Node).manager.propose(encode(command), patiently);
  await until(() => nodes.every(({ commands }) => commands.includes(command)), `${command} is applied`);
}

const untilLogged = ({ logged }: Node): Promise<void> =>
  until(() => logged.some((line) => advice.test(line)), 'the log names the release to pass through');

const untilReported = ({ manager }: Node, name: string): Promise<void> =>
  until(
    async () =>
      (await manager.healthCheck()).checks.some((one) => one.name === name && advice.test(one.detail)),
    `the check ${name} names the release to pass through`,
  );

async function expectNoCluster(nodes: readonly Node[]): Promise<void> {
  const writes = nodes.map(({ manager }) => manager.propose(encode('lost'), { timeoutMs: bootstrapMs }));
  for (const { status } of await Promise.allSettled(writes)) expect(status).toBe('rejected');
  for (const node of nodes) {
    await expect.poll(async () => (await node.manager.healthCheck()).reasons.join()).toMatch(advice);
    expect(node.commands).toEqual([]);
  }
}

describe.skipIf(!hasHistory)('releases', () => {
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'outdated-'));
    current = await currentPackages(directory);
    supported = await releasedPackages(previous, await mkdtemp(join(directory, 'release-')));
  });
  afterAll(() => rm(directory, { recursive: true, force: true }));

  for (const release of releases.slice(0, releases.indexOf(previous)))
    describe(`beside ${release.version}`, inCi.has(release.version) ? {} : { tags: 'night' }, () => {
      let old: Packages;
      beforeAll(async () => {
        old = await releasedPackages(release, await mkdtemp(join(directory, 'release-')));
      });

      it('new nodes bootstrap no second cluster, and a client does not connect', async () => {
        const machines = await Machines.create();
        const [n1, n2, n3] = await machines.cluster(old, 'stored');
        const nodes = [{ nodeId: 'n1', address: n1.manager.transportAddress }];
        const tls = await issueClientCertificate(authority, { clusterName, clientId: 'web' });
        const options = { clusterName, nodes, tls, connectTimeoutMs: patiently.timeoutMs };
        await expect(current.ClusterClient.connect(options)).rejects.toMatchObject({
          code: 'TRANSPORT_VERSION_MISMATCH',
          message: expect.stringMatching(advice),
        });

        await Promise.all([n2.manager.stop(), n3.manager.stop()]);
        const join = [n1.address];
        const sole = await machines.start(old, 'sole', { voters: ['sole'] });
        await expectWrite([sole], 'stored');
        await expectNoCluster(
          await Promise.all([
            machines.start(current, 'n2', { voters, join }, 'new-n2'),
            machines.start(current, 'n3', { voters, join }, 'new-n3'),
            machines.start(current, 'a', { join: [sole.address] }),
          ]),
        );
      });

      it('a voter that skips 0.10 is refused, and can pass through it afterwards', async () => {
        const machines = await Machines.create();
        const [n1, n2, n3] = await machines.cluster(old, 'before');
        await n3.manager.stop();
        const early = await machines.start(current, 'n3', { voters, join: [n1.address] });
        await untilLogged(early);
        await untilReported(early, 'quorum');
        await expectWrite([n1, n2], 'meanwhile');
        expect(early.commands).not.toContain('meanwhile');
        await early.manager.stop();

        const next = await machines.start(supported, 'n3', { voters, join: [n1.address] });
        await expectWrite([n1, n2, next], 'after');
        expect(next.commands).toEqual(['before', 'meanwhile', 'after']);
      });

      it('a stopped cluster starts on the current release, which old nodes then cannot disturb', async () => {
        const machines = await Machines.create();
        for (const { manager } of await machines.cluster(old, 'before')) await manager.stop();
        const nodes = await machines.cluster(current, 'upgraded');
        const [n1, n2, n3] = nodes;
        const received: string[] = [];
        n1.manager.onMessage('Custom', (_message, from) => void received.push(from));

        // 0.1 cannot read the response to its join.
        const peers = { n1: `127.0.0.1:${n1.manager.transportAddress.port}` };
        // The second one has the ID of a voter that is running. They take turns, because two old nodes would stop each other over it.
        for (const nodeId of ['gateway', 'n3']) {
          const stray = await machines.start(old, nodeId, { voters, peers }, `old-${nodeId}`);
          await stray.manager.joinCluster([n1.address]).catch(() => undefined);
          const message = { kind: 'Custom', topic: 'job' } as const;
          await until(async () => {
            await stray.manager.sendMessage('n1', message, { timeoutMs: 1000 }).catch(() => undefined);
            return stray.logged.some((line) => advice.test(line));
          }, 'the old node learns why it is refused');
          await untilLogged(n1);
          if (nodeId === 'gateway') await untilReported(n1, 'members');
          await expectWrite([n3, n2, n1], `beside ${nodeId}`);
          await n3.manager.sendMessage('n1', message, patiently);
          await until(() => received.length > 0, 'the message of the voter is handled');
          expect(received.splice(0)).toEqual(['n3']);
          for (const { manager } of nodes)
            await until(async () => (await manager.healthCheck()).ready, 'the voter is ready');
          await stray.manager.stop();
        }
        for (const { commands } of nodes)
          expect(commands).toEqual(['before', 'upgraded', 'beside gateway', 'beside n3']);
      });
    });
});
