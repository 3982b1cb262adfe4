/**
 * Session calls interleaved with plain requests: over the bare transport, and by `sendMessage` between managers. Each call is
 * replicated to another node before it is answered. Each node is a separate process, as in production.
 *
 * There are two clusters:
 * - The first example of the manual: two nodes, and both serve sessions. So the caller serves half of the sessions that it calls.
 * - A caller that serves no session, and two nodes that do. Every call crosses the network twice: to the owner, and from there to
 *   the backup replica.
 *
 * Three rows show the runs with each cluster, because no single one gives the full picture:
 * - The throughput. With fewer cores than nodes, the work of all nodes limits it.
 * - The CPU time of the busiest node. It limits the rate when every node has its own core.
 * - The CPU time of all nodes, which is the total cost of a call.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Address } from '@cluster/core';
import { bundle } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import type { Remote } from '../process/remote.ts';
import { inShortTurns } from '../measure.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchRow, type Expectation, pairedRow } from '../result.ts';
import type { ManagerOrder, RunFigures, RunOrder, TransportOrder, Work } from './session-program.ts';

export interface SessionsBenchOptions {
  readonly rounds: number;
  readonly runMs: number;
  readonly folder: string;
  /** The directory for CPU profiles of all processes. Default: no profiles. */
  readonly profile?: string;
}

interface Sample {
  readonly perSecond: number;
  /** CPU time per call on the busiest node. */
  readonly busiestUs: number;
  /** CPU time per call on all nodes. */
  readonly allUs: number;
}

const inFlight = 64;
/** Time slices per round. */
const turns = 6;

/** The caller and the callees of a run. The first node is the caller. */
interface Contender {
  readonly nodes: readonly Remote[];
  readonly work: Work;
}

const contenderNames = ['requests', 'messages', 'calls', 'callsFromOutside'] as const;
type ContenderName = (typeof contenderNames)[number];

export function sessionRows(
  { rounds, runMs, folder, profile }: SessionsBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly Expectation[] }> {
  return Workplace.use(async (place) => {
    const { node } = await bundle({
      programs: { node: fileURLToPath(new URL('./session-program.ts', import.meta.url)) },
      outdir: join(place.folder, 'programs'),
    });
    const start = (name: string): Remote => place.start(name, node, [], { core: null });
    const example = await startManagers(['one', 'two'].map(start), 'example', place.folder);
    await serveSessions(example);
    const apart = await startManagers(['caller', 'owner1', 'owner2'].map(start), 'apart', place.folder);
    await serveSessions(apart.slice(1));
    const contenders: Readonly<Record<ContenderName, Contender>> = {
      requests: { nodes: await startPlain(['client', 'server'].map(start)), work: 'request' },
      messages: {
        nodes: await startManagers(['from', 'to'].map(start), 'messages', place.folder),
        work: 'message',
      },
      calls: { nodes: example, work: 'session' },
      callsFromOutside: { nodes: apart, work: 'session' },
    };
    let isRight = true;
    const run = async ({ nodes, work }: Contender, forMs = runMs): Promise<Sample> => {
      const [caller, to] = nodes as [Remote, Remote];
      const order: RunOrder = { work, inFlight, runMs: forMs, to: to.name };
      const before = await usedUs(nodes);
      const { done, tookMs, isRight: isRunRight } = await caller.call<RunFigures>('run', order);
      const after = await usedUs(nodes);
      isRight &&= isRunRight;
      const used = after.map((us, i) => (us - (before[i] as number)) / done);
      return {
        perSecond: (done * 1000) / tookMs,
        busiestUs: Math.max(...used),
        allUs: used.reduce((sum, us) => sum + us, 0),
      };
    };
    // The first runs warm up the processes. The compiler takes some seconds.
    for (const name of contenderNames) await run(contenders[name], 2 * runMs);
    if (profile !== undefined) await writeProfiles(profile, contenders, run);
    const samples: Readonly<Record<ContenderName, Sample[]>> = {
      requests: [],
      messages: [],
      calls: [],
      callsFromOutside: [],
    };
    for (let round = 0; round < rounds; round++) {
      const means = await inShortTurns(contenderNames, turns, (name) => run(contenders[name], runMs / turns));
      for (const [name, mean] of means) samples[name].push(mean);
      const [requests, messages, calls, outside] = contenderNames.map((name) =>
        samples[name].at(-1)?.perSecond.toFixed(0),
      );
      say(
        `session calls, round ${round + 1}: ${calls}/s, from outside ${outside}/s; bare requests ${requests}/s, sendMessage ${messages}/s`,
      );
    }
    const rowsOf = (name: ContenderName, what: string): readonly BenchRow[] => {
      const row = (
        figure: string,
        unit: string,
        higherIsBetter: boolean,
        read: (one: Sample) => number,
      ): BenchRow =>
        pairedRow({
          case: `${what}, ${figure}; baseline: transport requests`,
          unit,
          higherIsBetter,
          ours: samples[name].map(read),
          limit: samples.requests.map(read),
          peers: {},
        });
      return [
        row('throughput', '/s', true, ({ perSecond }) => perSecond),
        row('CPU of the busiest node per call', 'µs', false, ({ busiestUs }) => busiestUs),
        row('CPU of all nodes per call', 'µs', false, ({ allUs }) => allUs),
      ];
    };
    return {
      rows: [
        ...rowsOf('messages', 'sendMessage'),
        ...rowsOf('calls', 'session calls'),
        ...rowsOf('callsFromOutside', 'session calls from a non-serving node'),
      ],
      expectations: [{ what: 'every session ran every request once', held: isRight }],
    };
  }, folder);
}

/** Writes a CPU profile of each process, for each kind of work. */
async function writeProfiles(
  folder: string,
  contenders: Readonly<Record<ContenderName, Contender>>,
  run: (contender: Contender) => Promise<unknown>,
): Promise<void> {
  await mkdir(folder, { recursive: true });
  for (const name of contenderNames) {
    const { nodes } = contenders[name];
    await Promise.all(nodes.map((node) => node.call('startProfile')));
    await run(contenders[name]);
    await Promise.all(
      nodes.map((node) => node.call('stopProfile', join(folder, `${name}-${node.name}.cpuprofile`))),
    );
  }
}

const usedUs = (nodes: readonly Remote[]): Promise<number[]> =>
  Promise.all(nodes.map((node) => node.call<number>('cpuUs')));

/** Starts voters with durable logs. */
export async function startManagers(
  nodes: readonly Remote[],
  clusterName: string,
  folder: string,
  settings: Pick<ManagerOrder['options'], 'raft'> = {},
  credentials = new Credentials(clusterName),
): Promise<readonly Remote[]> {
  const voters = nodes.map(({ name }) => name);
  const seeds: string[] = [];
  for (const node of nodes) {
    const options = {
      ...(await credentials.node(node.name)),
      voters,
      dataDir: join(folder, node.name),
      ...settings,
    };
    const order: ManagerOrder = { options, seeds };
    seeds.push(await node.call<string>('startManager', order));
  }
  await Promise.all(nodes.map((node) => node.call('waitForLeader')));
  return nodes;
}

const serveSessions = async (nodes: readonly Remote[]): Promise<void> => {
  await Promise.all(nodes.map((node) => node.call('serve')));
};

/** Starts a transport that sends requests, and one that echoes them. */
async function startPlain(nodes: readonly Remote[]): Promise<readonly Remote[]> {
  const credentials = new Credentials('plain');
  let server: Address | null = null;
  for (const node of nodes.toReversed()) {
    const { nodeId, clusterName, tls } = await credentials.node(node.name);
    const bind = { host: '127.0.0.1', port: 0 };
    const order: TransportOrder = { options: { nodeId, clusterName, tls, bind }, server };
    server = await node.call<Address>('startPlain', order);
  }
  return nodes;
}
