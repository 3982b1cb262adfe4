/**
 * Writes through a manager's `propose` at the leader, paired with the same writes at a bare Raft replica, and with the `puts` of
 * `bench raft`, which a client sends. Or against `before`: the same program with the packages of another checkout. Each node is a
 * separate process and flushes its log.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle } from '@cluster/programs';
import { inTurn } from '../measure.ts';
import { otherCheckout } from '../process/other-checkout.ts';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import type { RaftLoad, RaftLoadResult } from '../raft/client-program.ts';
import { issueServers, startOurs } from '../raft/clusters.ts';
import { raftDefaults } from '../raft/options.ts';
import { type BenchRow, pairedRow } from '../result.ts';
import { medianInterval } from '../statistics.ts';
import { startManagers } from './sessions.ts';
import type { RunFigures, RunOrder } from './session-program.ts';

export interface ProposalsBenchOptions {
  readonly rounds: number;
  readonly runMs: number;
  readonly clients: readonly number[];
  readonly folder: string;
  readonly beside?: string;
  /** The directory for CPU profiles of the leaders. Default: no profiles. */
  readonly profile?: string;
}

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Writes per second with so many in flight. */
type Write = (inFlight: number, forMs: number) => Promise<number>;

export function proposalRows(
  { rounds, runMs, clients, folder, beside, profile }: ProposalsBenchOptions,
  say: (line: string) => void,
): Promise<{ readonly rows: readonly BenchRow[]; readonly expectations: readonly [] }> {
  return Workplace.use(async (place) => {
    const managers = async (name: string, packagesOf?: ReturnType<typeof otherCheckout>): Promise<Write> => {
      const programs = { node: source('./session-program.ts') };
      const { node } = await bundle({ programs, outdir: join(place.folder, `${name}-programs`), packagesOf });
      const nodes = ['n1', 'n2', 'n3'].map((id) => place.start(id, node, [], { core: null }));
      const home = join(place.folder, name);
      await mkdir(home);
      await startManagers(nodes, name, home);
      const leader = await leaderOf(nodes);
      return async (inFlight, forMs) => {
        const order: RunOrder = { work: 'proposal', inFlight, runMs: forMs, to: leader.name };
        const file = profile === undefined ? null : join(profile, `${name}-${inFlight}.cpuprofile`);
        const { done, tookMs } = await leader.profiled(file, () => leader.call<RunFigures>('run', order));
        return (done * 1000) / tookMs;
      };
    };
    const log = async (): Promise<{ readonly limit: Write; readonly puts: Write }> => {
      const { server: program, client } = await bundle({
        programs: {
          server: source('../raft/server-program.ts'),
          client: source('../raft/client-program.ts'),
        },
        outdir: join(place.folder, 'log-programs'),
      });
      const home = join(place.folder, 'log');
      await Promise.all(
        ['n1', 'n2', 'n3'].map((id) => mkdir(join(home, id), { recursive: true, mode: 0o700 })),
      );
      const identities = await issueServers();
      const cluster = await startOurs({ place, program, identities, folder: home, settings: {} });
      const server = await cluster.leader();
      const loader = place.start('client', client, [], { core: null });
      await loader.call('open', {
        name: 'ours',
        kind: 'ours',
        place: identities['client'],
        servers: cluster.servers,
      });
      return {
        limit: (inFlight, forMs) => cluster.propose(server, { inFlight, runMs: forMs }),
        puts: async (inFlight, forMs) => {
          const sizes = { clients: inFlight, valueBytes: raftDefaults.valueBytes, warmMs: 0, runMs: forMs };
          const load: RaftLoad = { store: 'ours', server, kind: 'put', ...sizes };
          return (await loader.call<RaftLoadResult>('run', load)).perSecond;
        },
      };
    };
    if (profile !== undefined) await mkdir(profile, { recursive: true });
    const contenders = Object.entries<Write>({
      ours: await managers('ours'),
      ...(beside === undefined ? await log() : { limit: await managers('before', otherCheckout(beside)) }),
    });
    const samples = new Map(clients.map((count): [number, Record<string, number[]>] => [count, {}]));
    // The first runs warm up the processes.
    for (const [, write] of contenders) await write(Math.max(...clients), 5 * runMs);
    for (let round = 0; round < rounds; round++) {
      for (const [count, figures] of samples) {
        for (const [name, write] of inTurn(contenders, round))
          (figures[name] ??= []).push(await write(count, runMs));
        const [own, other] = [figures['ours']?.at(-1) ?? 0, figures['limit']?.at(-1) ?? 0];
        say(
          `propose, ${count} in flight, round ${round + 1}: ${own.toFixed(0)}/s beside ${other.toFixed(0)}/s`,
        );
      }
    }
    const limitIs = beside === undefined ? 'the log alone' : 'before';
    const rows = [...samples].map(([count, { ours = [], limit = [], ...peers }]) =>
      pairedRow({
        case: `propose, ${count} in flight; limit: ${limitIs}`,
        unit: '/s',
        higherIsBetter: true,
        ours,
        limit,
        peers,
        ...(beside === undefined ? {} : { interval: medianInterval }),
      }),
    );
    return { rows, expectations: [] };
  }, folder);
}

async function leaderOf(nodes: readonly Remote[]): Promise<Remote> {
  const id = await (nodes[0] as Remote).call<string>('waitForLeader');
  return nodes.find(({ name }) => name === id) as Remote;
}
