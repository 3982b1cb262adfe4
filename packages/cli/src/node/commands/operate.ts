/** Commands for the node that runs on a data folder of this machine: `status`, `add`, `remove`, `revoke`, `readmit`. */
import { setTimeout } from 'node:timers/promises';
import type { ClusterStatus, NodeStatus, Survival } from '@cluster/manager';
import { Command } from 'commander';
import type { Context, MakeCommand } from '../context.ts';
import { dataDirDefault } from '../database.ts';
import { line } from '../safe-output.ts';
import { table } from '../table.ts';
import { integer } from '../usage.ts';

/** With it, a command finds the node: in a container, the variable says where. */
export const onNode = (command: Command): Command =>
  command
    .option(
      '--data <folder>',
      'data folder of a node that runs here (default: CLUSTER_DATA_DIR, or ./cluster-data)',
      process.env['CLUSTER_DATA_DIR'] ?? dataDirDefault,
    )
    .option('--json', 'print one line of JSON');

interface Options {
  readonly data: string;
  readonly json?: boolean;
  readonly timeout?: number;
}

/** Shows the nodes of a cluster. */
export const statusCommand: MakeCommand = ({ out }, done) =>
  onNode(new Command('status'))
    .description(
      'show each node of the cluster, and why one is not ready; the exit code is 1 when this one is not',
    )
    .action(async ({ data, json }: Options) => {
      const { askRunning } = await import('@cluster/manager/node');
      const answer = await askRunning(data, '/status');
      const status = JSON.parse(answer) as ClusterStatus;
      out(json ? answer : statusText(status));
      done(status.nodes.find(({ id }) => id === status.nodeId)?.health?.ready === true ? 0 : 1);
    });

const dayMs = 86_400;

export function statusText({ nodeId, nodes, survives }: ClusterStatus): string {
  const rows = nodes.map(({ id, addr, state, votes, health }) => [
    id === nodeId ? `${id} *` : id,
    state.toLowerCase(),
    health?.role === 'leader' ? 'leader' : votes ? 'voter' : health?.role === 'learner' ? 'copy' : 'gateway',
    health === null ? '?' : health.ready ? 'yes' : 'NO',
    health === null ? '' : String(health.appliedIndex),
    typeof health?.certificateExpiresSeconds === 'number'
      ? `${Math.floor(health.certificateExpiresSeconds / dayMs)} days`
      : '',
    addr,
  ]);
  const head = ['node', 'state', 'role', 'ready', 'applied', 'certificate', 'address'];
  return `${table(head, rows)}${nodes.flatMap((node) => problems(node, (survives?.nodes ?? 0) >= 0)).join('')}${survives === undefined ? '' : survivalText(survives)}`;
}

function survivalText({ nodes, datacenters, advice }: Survival): string {
  const spare = datacenters.flatMap(({ name, isSpare }) => (isSpare ? [name] : []));
  const places = spare.length === 0 ? '' : `, and without the datacenter ${spare.join(' or ')}`;
  const without = nodes === 1 ? 'any one voter' : nodes > 1 ? `any ${nodes} voters` : null;
  const text = without === null ? null : `writes go on without ${without}${places}`;
  return [text, advice].flatMap((one) => (one === null ? [] : [line`${one}`])).join('');
}

function problems({ id, state, votes, health }: NodeStatus, hasMajority: boolean): readonly string[] {
  if (health !== null) return health.reasons.map((reason) => line`${id}: ${reason}`);
  if (state === 'Alive') return [line`${id}: it did not answer`];
  const advice = hasMajority ? ` If it never returns: cluster remove ${id}` : '';
  return votes ? [line`${id} votes and is away.${advice}`] : [];
}

const lookAgainMs = 500;

/** A node that has just been started has yet to find the others. They may still know it from before. */
async function untilMember(id: string, data: string, timeout: number, say: Context['err']): Promise<void> {
  const { askRunning } = await import('@cluster/manager/node');
  for (let waitedMs = 0; waitedMs < 1000 * timeout; waitedMs += lookAgainMs) {
    const { nodes } = JSON.parse(await askRunning(data, '/status')) as ClusterStatus;
    if (nodes.some((node) => node.id === id && node.health !== null)) return;
    if (waitedMs === 0) say(line`${id} is no member yet: start it with --join`);
    await setTimeout(lookAgainMs);
  }
}

const nodeChange =
  (
    name: 'add' | 'remove' | 'revoke' | 'readmit',
    description: string,
    isDone: string,
    argument = 'id of the node',
  ): MakeCommand =>
  ({ out, err }, done) => {
    const command = onNode(new Command(name))
      .description(description)
      .argument('<id>', argument)
      .option('--timeout <seconds>', 'how long it may take', integer(1, 86_400), 60)
      .action(async (id: string, { data, json, bar, timeout = 60 }: Options & { readonly bar?: true }) => {
        const { askRunning } = await import('@cluster/manager/node');
        if (name === 'add') await untilMember(id, data, timeout, err);
        await askRunning(data, `/${name}`, { id, timeoutMs: 1000 * timeout, ...(bar && { bar }) });
        out(json ? `${JSON.stringify({ id })}\n` : line`${id} ${isDone}`);
        done(0);
      });
    return name === 'remove'
      ? command.option('--bar', 'refuse its certificates from now on, because others have the machine')
      : command;
  };

/** Gives a node a copy of the data, and a vote. */
export const addCommand = nodeChange(
  'add',
  'give a running node a copy of the data, and a vote',
  'has a copy of the data, and votes',
);

/** Takes the vote of a node away. */
export const removeCommand = nodeChange(
  'remove',
  'take the vote of a node away; one that is gone is forgotten',
  'has no vote any more',
);

const certificate =
  '`client/<name>` or `node/<name>` for all its certificates, or the SHA-256 fingerprint of one';

/** Refuses a certificate at all nodes. */
export const revokeCommand = nodeChange(
  'revoke',
  'refuse a certificate at all nodes, and close its connections',
  'is refused from now on',
  certificate,
);

/** Accepts a revoked certificate again. */
export const readmitCommand = nodeChange(
  'readmit',
  'accept a revoked certificate again',
  'is accepted again',
  certificate,
);
