/** Three servers each: ours, etcd, the other peers, and the bare loop. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { RaftStatus } from '@cluster/raft';
import type { Address } from '@cluster/core';
import { etcdMembers, freePorts } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import type { Remote } from '../process/remote.ts';
import type { Foreign, Workplace } from '../process/workplace.ts';
import type { Place } from '../transport/contender.ts';
import { type EtcdStatus, etcdStatus } from './etcd-status.ts';
import type { Peer } from './peers/peer.ts';
import type { ProposeOrder } from './server-program.ts';

export interface Timings {
  readonly heartbeatMs: number;
  readonly electionMs: number;
}

export interface Cluster {
  readonly servers: Readonly<Record<string, Address>>;
  /** Waits until all servers agree on the leader. */
  leader(): Promise<string>;
  kill(server: string): Promise<void>;
  restart(server: string): Promise<void>;
  stop(): Promise<void>;
  /** CPU time of its processes so far. */
  cpuUs(): Promise<number>;
  /** Runs something while every server of ours writes a CPU profile of itself; null: just runs it. */
  profiled<T>(prefix: string | null, run: () => Promise<T>): Promise<T>;
}

export interface OurCluster extends Cluster {
  /** The highest term that any of its servers has seen. */
  term(): Promise<number>;
  status(server: string): Promise<RaftStatus>;
  /** Resident memory, in bytes. */
  memory(server: string): Promise<number>;
  /** Writes at a server itself, without clients. @returns writes per second. */
  propose(server: string, order: ProposeOrder): Promise<number>;
  /** Runs something while one server writes a CPU profile of itself. */
  profiledOne<T>(server: string, file: string, run: () => Promise<T>): Promise<T>;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const cpuOf = async (remotes: Iterable<Remote>): Promise<number> =>
  sum(await Promise.all([...remotes].map((remote) => remote.call<number>('cpuUs'))));

function crash(error: Error): never {
  throw error;
}

const notProfiled: Cluster['profiled'] = (_prefix, run) => run();

const fixed = (): Promise<never> => Promise.reject(new Error('its failover is not measured'));

export const serverNames = ['n1', 'n2', 'n3'] as const;
const patienceMs = 20_000;
const clusterName = 'bench';

/** Polls all servers until they agree on the leader. */
async function agreed(ask: () => Promise<readonly (string | null)[]>): Promise<string> {
  for (const endMs = performance.now() + patienceMs; performance.now() < endMs;) {
    const answers = await ask().catch(() => []);
    const [first = null] = answers;
    if (first !== null && answers.length === serverNames.length && answers.every((one) => one === first))
      return first;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error(`no leader within ${patienceMs} ms`);
}

/** Where the servers run: all on loopback, or each in a network of its own. */
export interface Surroundings {
  prefix(server: string): readonly string[];
  host(server: string): string;
}

export const loopback: Surroundings = { prefix: () => [], host: () => '127.0.0.1' };

export interface OurOptions {
  readonly place: Workplace;
  readonly surroundings?: Surroundings | undefined;
  readonly program: string;
  readonly identities: Readonly<Record<string, Place>>;
  readonly folder: string;
  /** Overrides of the defaults. */
  readonly settings: Readonly<Record<string, number>>;
}

/** Each server in a process of its own, over mutual TLS, with every default but `settings`. */
export async function startOurs({
  place,
  surroundings = loopback,
  program,
  identities,
  folder,
  settings,
}: OurOptions): Promise<OurCluster> {
  const remotes = new Map<string, Remote>();
  const servers: Record<string, Address> = {};
  const listen = async (name: string): Promise<void> => {
    const prefix = surroundings.prefix(name);
    const remote = place.start(name, program, [name], { core: null, prefix });
    remotes.set(name, remote);
    const bind = { host: surroundings.host(name), port: servers[name]?.port ?? 0 };
    servers[name] = await remote.call<Address>('listen', { place: identities[name], bind });
  };
  const remoteOf = (name: string): Remote => remotes.get(name) as Remote;
  const enter = (name: string): Promise<void> =>
    remoteOf(name).call('join', { addresses: servers, dataDir: join(folder, name), settings });
  await Promise.all(serverNames.map(listen));
  await Promise.all(serverNames.map(enter));
  const askAll = (): Promise<RaftStatus[]> =>
    Promise.all([...remotes.values()].map((remote) => remote.call<RaftStatus>('status')));
  return {
    servers,
    term: async () => Math.max(...(await askAll()).map(({ term }) => term)),
    leader: () =>
      agreed(async () => {
        const statuses = await askAll();
        // A restarted server has caught up when it has applied as much as the others.
        const level = statuses.every(({ appliedIndex }) => appliedIndex === statuses[0]?.appliedIndex);
        return statuses.map(({ leaderId }) => (level ? leaderId : null));
      }),
    status: (name) => remoteOf(name).call<RaftStatus>('status'),
    memory: (name) => remoteOf(name).call<number>('memory'),
    propose: (name, order) => remoteOf(name).call<number>('propose', order),
    profiledOne: (name, file, run) => remoteOf(name).profiled(file, run),
    kill: (name) => remoteOf(name).kill('SIGKILL'),
    restart: async (name) => {
      await listen(name);
      await enter(name);
    },
    stop: async () => {
      await Promise.all([...remotes.values()].map((remote) => remote.kill('SIGKILL')));
    },
    cpuUs: () => cpuOf(remotes.values()),
    profiled: async (prefix, run) => {
      let nested = run;
      for (const [name, remote] of remotes) {
        const inner = nested;
        nested = () => remote.profiled(prefix === null ? null : `${prefix}-${name}.cpuprofile`, inner);
      }
      return await nested();
    },
  };
}

export interface EtcdOptions {
  readonly place: Workplace;
  readonly surroundings?: Surroundings | undefined;
  /** Queries a server from a network in which it is reachable. */
  readonly ask?: ((server: Address) => Promise<EtcdStatus>) | undefined;
  readonly folder: string;
  /** Null: etcd's defaults. */
  readonly timings: Timings | null;
}

export async function startEtcd({
  place,
  surroundings = loopback,
  ask = etcdStatus,
  folder,
  timings,
}: EtcdOptions): Promise<Cluster> {
  const members = await etcdMembers(serverNames, folder, (name) => surroundings.host(name));
  const tuning = timings && [
    `--heartbeat-interval=${timings.heartbeatMs}`,
    `--election-timeout=${timings.electionMs}`,
  ];
  const processes = new Map<string, Foreign>();
  const start = (name: string): void => {
    const args = [...(members.find((one) => one.name === name)?.args ?? []), ...(tuning ?? [])];
    processes.set(
      name,
      place.startForeign(`etcd ${name}`, 'etcd', args, crash, { prefix: surroundings.prefix(name) }),
    );
  };
  const servers = Object.fromEntries(members.map(({ name, client }) => [name, client]));
  for (const name of serverNames) start(name);
  return {
    servers,
    leader: async () => {
      const names = new Map<string, string>();
      const id = await agreed(() =>
        Promise.all(
          serverNames.map(async (name) => {
            const { member, leader } = await ask(servers[name] as Address);
            names.set(member, name);
            return leader;
          }),
        ),
      );
      return names.get(id) as string;
    },
    kill: (name) => (processes.get(name) as Foreign).kill('SIGKILL'),
    restart: async (name) => start(name),
    stop: async () => {
      await Promise.all([...processes.values()].map((one) => one.kill('SIGKILL')));
    },
    cpuUs: async () => sum(await Promise.all([...processes.values()].map(({ pid }) => cpuOfProcess(pid)))),
    profiled: notProfiled,
  };
}

/** Its leader is the first server that accepts a put, and does not change. */
export async function startPeer(place: Workplace, peer: Peer, folder: string): Promise<Cluster> {
  const { commands, addresses } = await peer.prepare(folder, await freePorts(9));
  const processes = commands.map(([command = '', ...args]) =>
    place.startForeign(command, command, args, crash),
  );
  const [name] = serverNames;
  const leading = async (address: Address): Promise<Address> => (await peer.connect(address), address);
  let leader: Address | undefined;
  await agreed(async () => {
    leader = await Promise.any(addresses.map(leading));
    return serverNames.map(() => name);
  });
  return {
    servers: { [name]: leader as Address },
    leader: async () => name,
    kill: fixed,
    restart: fixed,
    stop: async () => void (await Promise.all(processes.map((one) => one.kill('SIGKILL')))),
    cpuUs: async () => sum(await Promise.all(processes.map(({ pid }) => cpuOfProcess(pid)))),
    profiled: notProfiled,
  };
}

/** From Linux, in steps of its clock tick of 10 ms; elsewhere unknown. */
async function cpuOfProcess(pid: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The name in brackets may hold spaces; user and system time are the 12th and 13th fields after it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * 10_000;
}

export interface BareOptions {
  readonly place: Workplace;
  readonly program: string;
  readonly identities: Readonly<Record<string, Place>>;
  readonly folder: string;
}

/** The first server is the permanent leader. */
export async function startBare({ place, program, identities, folder }: BareOptions): Promise<Cluster> {
  const remotes = serverNames.map((name) => place.start(`bare ${name}`, program, [], { core: null }));
  const options = (name: string, followers: readonly Address[]): unknown => ({
    place: identities[name],
    file: join(folder, `${name}.log`),
    followers,
  });
  const followers = await Promise.all(
    [1, 2].map((i) => (remotes[i] as Remote).call<Address>('follow', options(serverNames[i] as string, []))),
  );
  const leader = await (remotes[0] as Remote).call<Address>('lead', options(serverNames[0], followers));
  return {
    servers: { [serverNames[0]]: leader },
    leader: async () => serverNames[0],
    kill: fixed,
    restart: fixed,
    stop: async () => {
      await Promise.all(remotes.map((remote) => remote.kill('SIGKILL')));
    },
    cpuUs: () => cpuOf(remotes),
    profiled: notProfiled,
  };
}

/** Certificates of the servers, and of the client that loads them. */
export async function issueServers(): Promise<Readonly<Record<string, Place>>> {
  const credentials = new Credentials(clusterName);
  const identities: Record<string, Place> = {};
  for (const nodeId of serverNames) {
    const { tls } = await credentials.node(nodeId);
    identities[nodeId] = { clusterName, role: 'node', nodeId, tls };
  }
  const { tls } = await credentials.client('loader');
  identities['client'] = { clusterName, role: 'client', nodeId: 'loader', tls };
  return identities;
}
