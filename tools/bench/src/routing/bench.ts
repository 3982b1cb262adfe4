/**
 * `bench routing`: read latency with one slow node of three. `ClusterClient` with `adaptive` runs beside `round-robin`,
 * and beside HAProxy's `leastconn` in front of the SQL HTTP ports. Each node and each client is a process of its own.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { bundleWithSql, freePorts, hasCommand } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { startManagers } from '../manager/sessions.ts';
import { inTurn } from '../measure.ts';
import type { Remote } from '../process/remote.ts';
import { Workplace } from '../process/workplace.ts';
import { type BenchResult, type BenchRow, pairedRow } from '../result.ts';
import type { LoadOrder, LoadRun } from './client-program.ts';

export interface RoutingBenchOptions extends LoadOrder {
  readonly rounds: number;
  /** The slow node's event loop runs one turn per this many ms. */
  readonly stallMs: number;
}

export const routingDefaults: RoutingBenchOptions = { rounds: 3, runMs: 4000, perSecond: 300, stallMs: 30 };
export const routingQuick: RoutingBenchOptions = { ...routingDefaults, rounds: 1, runMs: 500 };

const clusterName = 'routing';
const haproxy = 'HAProxy leastconn';

export async function benchRouting(
  options: RoutingBenchOptions,
  say: (line: string) => void = () => undefined,
): Promise<BenchResult> {
  const { rounds, runMs, perSecond, stallMs } = options;
  const hasHaproxy = hasCommand('haproxy', '-v');
  return Workplace.use(async (place) => {
    const programs = await bundleWithSql({
      outdir: join(place.folder, 'programs'),
      programs: {
        node: join(import.meta.dirname, '../sql/node-program.ts'),
        client: join(import.meta.dirname, 'client-program.ts'),
      },
    });
    const credentials = new Credentials(clusterName);
    const nodes = ['n1', 'n2', 'n3'].map((id) => place.start(id, programs.node, [], { core: null }));
    await startManagers(nodes, clusterName, place.folder, {}, credentials);
    const leaderId = await (nodes[0] as Remote).call<string>('waitForLeader');
    const follower = nodes.find(({ name }) => name !== leaderId) as Remote;
    const askAll = (method: string, argument?: unknown): Promise<string[]> =>
      Promise.all(nodes.map((node) => node.call<string>(method, argument)));
    await follower.call('query', 'CREATE TABLE squares (id INTEGER PRIMARY KEY, square INTEGER)');
    await follower.call(
      'query',
      `INSERT INTO squares SELECT key, key * key FROM json_each('[${Array(1000).fill(0).join()}]')`,
    );
    // Every replica has the rows before the stale reads begin.
    await askAll('query', 'SELECT count(*) FROM squares');
    const [urls, seeds] = [await askAll('serve', { consistency: 'stale' }), await askAll('transportAddress')];

    const clients: Remote[] = [];
    const startClient = (name: string, method: string, argument: unknown): Promise<void> => {
      const client = place.start(name, programs.client, [], { core: null });
      clients.push(client);
      return client.call(method, argument);
    };
    const proxyFailures: Error[] = [];
    if (hasHaproxy)
      await startClient(
        haproxy,
        'useHttp',
        await startHaproxy(place, urls, (error) => proxyFailures.push(error)),
      );
    for (const strategy of ['adaptive', 'round-robin']) {
      await startClient(strategy, 'connect', {
        ...(await credentials.client(strategy)),
        nodes: seeds,
        strategy,
      });
    }

    await follower.call('slowDown', stallMs);
    // The warm-up compiles the hot code, and lets the clients find the slow node.
    await Promise.all(clients.map((client) => client.call('run', { perSecond, runMs })));
    const runs = new Map(clients.map(({ name }) => [name, [] as LoadRun[]]));
    for (let round = 0; round < rounds; round++) {
      for (const client of inTurn(clients, round)) {
        const run = await client.call<LoadRun>('run', { perSecond, runMs });
        runs.get(client.name)?.push(run);
        say(`round ${round + 1}, ${client.name}: p99 ${run.p99Ms.toFixed(1)} ms, ${run.failed} failed`);
      }
    }
    if (proxyFailures.length > 0) throw proxyFailures[0] as Error;
    return {
      name: 'routing',
      config: { ...options, nodes: nodes.length },
      limitName: 'round-robin',
      rows: [rowOf('p99', 'p99Ms', runs), rowOf('median', 'p50Ms', runs)],
      notes: hasHaproxy ? [] : ['HAProxy is not installed, and was skipped.'],
      expectations: [...runs].map(([name, all]) => ({
        what: `every read through ${name} returned its row`,
        held: all.every(({ failed }) => failed === 0),
      })),
    };
  });
}

function rowOf(
  name: string,
  figure: 'p50Ms' | 'p99Ms',
  runs: ReadonlyMap<string, readonly LoadRun[]>,
): BenchRow {
  const valuesOf = (contender: string): number[] => runs.get(contender)?.map((run) => run[figure]) ?? [];
  return pairedRow({
    case: `read with one slow node of three, ${name}`,
    unit: 'ms',
    higherIsBetter: false,
    ours: valuesOf('adaptive'),
    limit: valuesOf('round-robin'),
    peers: runs.has(haproxy) ? { [haproxy]: valuesOf(haproxy) } : {},
  });
}

/** Balances each request separately, over persistent connections. @returns its address. */
async function startHaproxy(
  place: Workplace,
  nodes: readonly string[],
  onDeath: (error: Error) => void,
): Promise<string> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const config = [
    'global',
    '  maxconn 400',
    'listen sql',
    `  bind ${address}`,
    '  mode http',
    '  balance leastconn',
    '  http-reuse always',
    ...['connect', 'client', 'server'].map((phase) => `  timeout ${phase} 60s`),
    ...nodes.map((url, i) => `  server n${i + 1} ${new URL(url).host}`),
  ];
  const file = join(place.folder, 'haproxy.cfg');
  await writeFile(file, `${config.join('\n')}\n`);
  place.startForeign('haproxy', 'haproxy', ['-db', '-f', file], onDeath);
  return address;
}
