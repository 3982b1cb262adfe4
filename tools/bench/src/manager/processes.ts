/** Managers as separate processes: all are voters, and have durable Raft logs. */
import { join } from 'node:path';
import type { Remote } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { callAll } from '../process/remotes.ts';
import type { Workplace } from '../process/workplace.ts';
import type { ManagerOrder } from './session-program.ts';

export interface ManagerProcesses {
  readonly nodes: readonly Remote[];
  readonly leader: Remote;
  readonly credentials: Credentials;
}

/** @param program serves `startManager` and `waitForLeader`. */
export async function startManagerProcesses(
  place: Workplace,
  program: string,
  voters: readonly string[] = ['n1', 'n2', 'n3'],
  settings: Pick<ManagerOrder['options'], 'raft' | 'clients'> = {},
): Promise<ManagerProcesses> {
  const nodes = voters.map((nodeId) => place.start(nodeId, program));
  const [credentials, home] = [new Credentials('bench'), await place.directory('managers')];
  const seeds: string[] = [];
  for (const node of nodes) {
    const identity = await credentials.node(node.name);
    const options = { ...identity, voters, dataDir: join(home, node.name), ...settings };
    seeds.push(await node.call<string>('startManager', { options, seeds } satisfies ManagerOrder));
  }
  await callAll(nodes, 'waitForLeader');
  const leaderId = await nodes[0]?.call<string>('waitForLeader');
  return { nodes, leader: nodes.find(({ name }) => name === leaderId) as Remote, credentials };
}
