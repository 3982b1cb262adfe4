// Real sockets and directories: three nodes of a released commit are upgraded to the current version one by one, while clients
// write.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueNodeCertificate } from '@cluster/manager/certificates';
import type { SessionHandler } from '@cluster/manager';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { historyHas } from '@cluster/programs';
import { until } from '@cluster/sim/testing';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { managerOf, managerOfToday } from './released.ts';

const released = 'fa4ca10';
const clusterName = 'upgraded';
const voters = ['n1', 'n2', 'n3'];
const writers = 4;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

let folder: string;
const isInHistory = await historyHas(released);
if (!isInHistory)
  console.warn(`skipped: the history here does not have ${released}, which is to be upgraded`);

let old: Awaited<ReturnType<typeof managerOf>>;
let today: typeof old;
let authority: Awaited<ReturnType<typeof createAuthority>>;
const open = new Set<ClusterNetworkManager>();

interface Node {
  readonly id: string;
  readonly manager: ClusterNetworkManager;
  /** What its state machine was given, in order. */
  readonly commands: readonly string[];
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'upgrade-'));
  authority = await createAuthority();
  if (isInHistory) {
    old = await managerOf(released, folder);
    today = await managerOfToday(folder);
  }
});
afterEach(async () => {
  await Promise.all([...open].map((manager) => manager.stop()));
  open.clear();
});
afterAll(() => rm(folder, { recursive: true, force: true }));

/**
 * Each node's gossip address, by its data directory. It keeps its port, as the guide says: `fa4ca10` has to wait before it accepts a
 * new one.
 */
const places = new Map<string, string>();

async function startNode(
  { create }: Pick<typeof ClusterNetworkManager, 'create'>,
  id: string,
  data: string,
  options: CreateOptions,
): Promise<Node> {
  const commands: string[] = [];
  const dataDir = join(data, id);
  const manager = await create({
    nodeId: id,
    clusterName,
    voters,
    tls: await issueNodeCertificate(authority, { clusterName, nodeId: id }),
    gossipKeys: [Buffer.alloc(32, 7).toString('base64')],
    dataDir,
    bind: places.get(dataDir) ?? '127.0.0.1:0',
    logger: silentLogger,
    stateMachine: {
      restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
      apply: ({ entries }, done) => {
        for (const { command } of entries) commands.push(decoder.decode(command));
        done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
      },
    },
    ...options,
  });
  open.add(manager);
  await manager.start();
  places.set(dataDir, `127.0.0.1:${manager.gossipAddress.port}`);
  return { id, manager, commands };
}

/** A session that counts its requests. */
const counter = (_id: string, saved: Uint8Array | null): SessionHandler => {
  let count = saved?.[0] ?? 0;
  return { handle: () => Uint8Array.of(++count), save: () => Uint8Array.of(count) };
};

const addressOf = ({ manager }: Node): string => `127.0.0.1:${manager.gossipAddress.port}`;

const pause = (): Promise<void> =>
  new Promise((resolve) => {
    setTimeout(resolve, 10);
  });

/** Clients that write one command after another, each at whichever node is there. */
class Load {
  readonly acknowledged: string[] = [];
  readonly #nodes: readonly Node[];
  readonly #clients: readonly Promise<void>[];
  #isOver = false;

  constructor(nodes: readonly Node[]) {
    this.#nodes = nodes;
    this.#clients = Array.from({ length: writers }, (_, client) => this.#write(client));
  }

  async #write(client: number): Promise<void> {
    for (let i = 0; !this.#isOver; i++) {
      const command = `${client}.${i}`;
      const { manager } = this.#nodes[(client + i) % this.#nodes.length] as Node;
      // A failed write may or may not be in the log, as with every database.
      await manager.propose(encoder.encode(command), { timeoutMs: 5000 }).then(
        () => void this.acknowledged.push(command),
        () => undefined,
      );
      await pause();
    }
  }

  async goesOn(what: string): Promise<void> {
    const goal = this.acknowledged.length + 50;
    await until(() => this.acknowledged.length >= goal, what);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }
}

it.skipIf(!isInHistory).each([
  ['', {}],
  // A shorter wait than by default, for each of the three.
  [', with quorum', { quorum: { beatPeriodMs: 300, quorumTtlMs: 1500 } }],
] as const)(
  `three nodes of ${released} are upgraded one by one under load, and nothing is lost%s`,
  async (name, options) => {
    const data = join(folder, `data${name.length}`);
    const nodes = await Promise.all(
      voters.map((id) => startNode(old.ClusterNetworkManager, id, data, options)),
    );
    const [first, ...others] = nodes as [Node, ...Node[]];
    await Promise.all(others.map(({ manager }) => manager.joinCluster([addressOf(first)])));
    const load = new Load(nodes);
    await load.goesOn('the old cluster takes writes');
    for (const [at, { id, manager }] of nodes.entries()) {
      await manager.stop();
      open.delete(manager);
      const next = await startNode(today.ClusterNetworkManager, id, data, options);
      nodes[at] = next;
      await next.manager.joinCluster(nodes.filter((node) => node !== next).map(addressOf));
      // It needs a node lease from here on, and gets one when a majority supports node leases. Until then it must not disturb other
      // nodes.
      next.manager.sessions.serve(counter);
      await load.goesOn(`writes go on when ${id} has been replaced`);
      await until(async () => (await next.manager.healthCheck()).ready, `${id} is ready`);
    }
    await load.end();
    for (const [i, { manager }] of nodes.entries()) {
      const answer = await manager.sessions.call('one', new Uint8Array(0), { timeoutMs: 30_000 });
      expect(answer[0]).toBe(i + 1);
      expect(await manager.transactions.run(async () => 'committed', { timeoutMs: 30_000 })).toBe(
        'committed',
      );
    }
    for (const { id, commands, manager } of nodes) {
      const isWhole = (): boolean => {
        const held = new Set(commands);
        return load.acknowledged.every((command) => held.has(command));
      };
      await until(isWhole, `${id} has all that was acknowledged`);
      expect(new Set(commands).size).toBe(commands.length);
      if ('quorum' in options)
        await until(() => manager.quorum?.holdsQuorum === true, `${id} may act for the cluster`);
    }
  },
);
