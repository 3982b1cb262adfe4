/** Stages five incidents on real processes, with enough routine traffic between them to wrap every trace buffer. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundleForProject, Remote, type Supervisor } from '@cluster/programs';

export const sessionId = 'cookie-5f3a91c2';

/** `a`, `b` and `c` form a cluster. `d` has another gossip key, and a certificate from another CA. */
const program = `
import { writeFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { startBalancer } from '@cluster/balancer/node';
import { startTrace } from '@cluster/core/node';
import { channelOver } from '@cluster/raft';
import { startRaft } from '@cluster/raft/node';
import { startSwim } from '@cluster/swim/node';
import { startTransport } from '@cluster/transport/node';
import { serveParent } from './programs/child.mjs';

const nodeId = process.argv[2];
const isOutsider = nodeId === 'd';
let steps = 0;
const trace = await startTrace({ nodeId, steps: 4096, onStep: () => void steps++ });
const common = { trace, logger: { log() {} } };
const gossipKeys = [Buffer.alloc(32, isOutsider ? 2 : 1).toString('base64')];
const swim = await startSwim({ ...common, name: nodeId, bind: '127.0.0.1:0', gossipKeys });
const addresses = {};
const transport = await startTransport({ ...common, nodeId, tls: 'development' }, { directory: { lookup: (id) => addresses[id] } });
const balancer = await startBalancer({ ...common, endpoints: ['web-1', 'web-2', 'web-3'] });
const stateMachine = { apply: () => undefined, snapshot: () => new Uint8Array(), restore: () => undefined };
let raft;
let hasFailed = false;
let leaderLostMs = 0;
const write = (bytes) => raft?.propose(new Uint8Array(bytes)).catch(() => undefined);
const request = (options, ok) => {
  const route = balancer.pick(options);
  route.done({ ok, latencyMs: 1 });
  return route.nodeId;
};
const calls = {
  address: () => ({ gossip: swim.self.address, rpc: transport.local }),
  learn: (all) => void Object.assign(addresses, all),
  join: (seed) => swim.join([seed]).then(() => 'joined', ({ code }) => code),
  ping: (to) => transport.ping(to).then(() => 'answered', ({ code }) => code),
  async startRaft() {
    const options = { ...common, nodeId, voters: ['a', 'b', 'c'], dataDir: nodeId + '/raft' };
    raft = await startRaft(options, { channel: channelOver(transport), stateMachine });
    raft.onEvent(({ type, leaderId }) => {
      hasFailed ||= type === 'Failed';
      if (type === 'LeaderChanged' && leaderId === null) leaderLostMs = Date.now();
    });
  },
  hasFailed: () => hasFailed,
  status: () => ({ ...raft.status(), nodeId, leaderLostMs }),
  async wrap() {
    for (const end = steps + 4200; steps < end; await setImmediate()) {
      write(8);
      for (let i = 0; i < 50; i++) request({}, true);
    }
  },
  stall(ms) {
    const before = { ...calls.status(), startMs: Date.now() };
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    return before;
  },
  fillDisk() {
    try {
      writeFileSync(nodeId + '/ballast', new Uint8Array(2 ** 25));
    } catch ({ code }) {
      return code;
    }
  },
  write: async (bytes) => void (await write(bytes)),
  failOver(sessionId) {
    const usual = request({ sessionId }, true);
    for (;;) {
      const route = balancer.pick({ sessionId });
      route.done({ ok: route.nodeId !== usual, latencyMs: 1 });
      if (route.nodeId !== usual) return { usual, unexpected: route.nodeId };
    }
  },
  dump: () => trace.dumpTrace(nodeId + '.cltrace'),
};
serveParent(calls);`;

/** Arguments of `unshare` that run a command with a small disk of its own at a directory. */
const withSmallDisk = (directory: string): readonly string[] => [
  '-rm',
  'sh',
  '-c',
  'mount -t tmpfs -o size=16m none "$0" && exec "$@"',
  directory,
];

export const canMount = spawnSync('unshare', [...withSmallDisk(import.meta.dirname), 'true']).status === 0;

export interface Staged {
  readonly traces: readonly string[];
  /** The leader that stalled. */
  readonly stalled: string;
  /** The node whose disk is full. */
  readonly full: string;
  /** The backend of the session, and the one that it moved to. */
  readonly usual: string;
  readonly unexpected: string;
}

interface Status {
  readonly nodeId: string;
  /** When it last lost a leader, by the wall clock. */
  readonly leaderLostMs: number;
  readonly role: string;
  readonly term: number;
}

const members = ['a', 'b', 'c'];
const names = [...members, 'd'];

/** @param directory a project in which the packages are installed. */
export async function stageIncidents(directory: string, processes: Supervisor): Promise<Staged> {
  const remotes = new Map<string, Remote>();
  const call = <T>(name: string, method: string, argument?: unknown): Promise<T> =>
    (remotes.get(name) as Remote).call(method, argument);
  const all = <T>(nodes: readonly string[], method: string, argument?: unknown): Promise<T[]> =>
    Promise.all(nodes.map((name) => call<T>(name, method, argument)));
  const wrap = (): Promise<unknown> => all(names, 'wrap');
  const leader = async (): Promise<Status> => {
    for (; ; await sleep(20)) {
      const statuses = await all<Status>(members, 'status');
      const term = Math.max(...statuses.map((status) => status.term));
      const found = statuses.find((one) => one.role === 'leader' && one.term === term);
      if (found !== undefined) return found;
    }
  };

  writeFileSync(join(directory, 'node.mjs'), program);
  await bundleForProject(directory);
  for (const name of names) {
    mkdirSync(join(directory, name));
    // The development CA is kept in the cache directory.
    const env = { XDG_CACHE_HOME: join(directory, name === 'd' ? 'other-ca' : 'ca') };
    const prefix = ['unshare', ...withSmallDisk(name)];
    remotes.set(name, new Remote(processes.startNode(name, ['node.mjs', name], { env, prefix })));
    await call(name, 'address');
  }
  const addresses = await all<{ gossip: unknown; rpc: unknown }>(names, 'address');
  const seed = addresses[0]?.gossip;
  await all(names, 'learn', Object.fromEntries(names.map((name, at) => [name, addresses[at]?.rpc])));
  await all(['b', 'c'], 'join', seed);
  await all(members, 'startRaft');
  await leader();

  await wrap();
  // On a loaded machine an attempt may time out instead.
  while ((await call('d', 'join', seed)) !== 'SWIM_KEY_MISMATCH') await sleep(20);

  await wrap();
  while ((await call('d', 'ping', 'a')) !== 'TRANSPORT_CERTIFICATE_UNTRUSTED') await sleep(20);

  await wrap();
  const backends = await call<Pick<Staged, 'usual' | 'unexpected'>>('a', 'failOver', sessionId);

  // A loaded machine may miss a stall, or have an election of its own. So the stall is repeated until it is what deposed the leader.
  const stallLeader = async (): Promise<string> => {
    const old = await call<Status & { readonly startMs: number }>((await leader()).nodeId, 'stall', 800);
    const next = await leader();
    const noticedMs = next.leaderLostMs - old.startMs;
    const isNext = old.role === 'leader' && next.term === old.term + 1 && next.nodeId !== old.nodeId;
    return isNext && noticedMs > 150 && noticedMs < 800 ? old.nodeId : stallLeader();
  };
  await wrap();
  const stalled = await stallLeader();

  await wrap();
  const { nodeId: writer } = await leader();
  const full = members.find((name) => name !== writer) as string;
  await call(full, 'fillDisk');
  // The write-ahead log has preallocated some space.
  while (!(await call<boolean>(full, 'hasFailed'))) await call(writer, 'write', 2 ** 18);

  const traces = await all<string>(names, 'dump');
  await processes.killAll();
  return { traces, stalled, full, ...backends };
}
