import { printable } from '@cluster/core/support';
import type { PathMatrix } from '@cluster/manager';
import type { NodePath } from '@cluster/manager/support';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { connect, type RemoteOptions } from '../remote.ts';
import { align } from '../table.ts';

interface Options extends RemoteOptions {
  readonly json?: boolean;
}

/** Shows the paths between nodes. */
export const pathsCommand: MakeCommand = ({ out }, done) =>
  new Command('paths')
    .description(
      'show latency and packet loss between all pairs of nodes; exits with 1 if a pair is disconnected',
    )
    .argument('<nodes...>', 'transport addresses as id=host:port; one reachable node is enough')
    .requiredOption('--ca <file>', 'CA certificate (PEM)')
    .requiredOption('--cert <file>', 'client certificate (PEM); `certs --clients` issues one')
    .requiredOption('--key <file>', 'client private key (PEM)')
    .option('--cluster <name>', 'cluster name', 'cluster')
    .option('--json', 'print one line of JSON')
    .action(async (nodes: string[], { json, ...options }: Options) => {
      await using client = await connect(nodes, options);
      const matrix = await client.paths();
      out(json ? `${JSON.stringify(matrix)}\n` : matrixText(matrix));
      done(matrix.missing.length + matrix.oneWay.length === 0 ? 0 : 1);
    });

/** A row for each node, a column for each peer. */
export function matrixText({ nodes, paths, missing, oneWay, silent }: PathMatrix): string {
  const cells = new Map(paths.map((path) => [`${path.from} ${path.peer}`, cellOf(path)]));
  const { lines } = align([
    ['from \\ to', ...nodes],
    ...nodes.map((from) => [
      from,
      ...nodes.map((to) => (from === to ? '·' : (cells.get(`${from} ${to}`) ?? '-'))),
    ]),
  ]);
  const pair = (arrow: string, all: PathMatrix['missing']): string =>
    printable(all.map(({ from, to }) => `${from} ${arrow} ${to}`).join(', '));
  if (missing.length > 0) lines.push('', `disconnected: ${pair('–', missing)}`);
  if (oneWay.length > 0) lines.push('', `reachable in one direction only: ${pair('→', oneWay)}`);
  if (silent.length > 0) lines.push('', `no response: ${printable(silent.join(', '))}`);
  return `${lines.join('\n')}\n`;
}

const inMs = (ms: number): string => `${ms < 10 ? ms.toPrecision(2) : Math.round(ms)} ms`;

function cellOf({ state, averageMs, packetLoss, relay, relaySavesMs, work }: NodePath): string {
  const parts = [averageMs === null || state === 'down' ? state : inMs(averageMs)];
  if (packetLoss !== null && packetLoss >= 0.0005) parts.push(`${(100 * packetLoss).toFixed(1)} %`);
  if (relay !== null) parts.push(`via ${relay}`);
  if (relaySavesMs !== null) parts.push(`saves ${inMs(relaySavesMs)}`);
  if (work === 'failing') parts.push('requests failing');
  return parts.join(' ');
}
