/** One node of the demo's cluster, as a process of its own. */
import { join } from 'node:path';
import type { ClusterEvent, Database } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { eventText } from '@cluster/manager/support';
import { branches, firstGroup } from '@cluster/nemesis/bank';
import { attachToParent, serveNode, startAndJoin, tellParent } from '@cluster/programs/child';
import type { NodeConfig } from '@cluster/programs/cluster';
import { sqlite } from '@cluster/sql';
import { bankNode } from './bank/bank-node.ts';
import { growNode } from './grow/grow-node.ts';
import { type FromNode, type NodeSettings, type NodeStatus, type ToNode, wallNowMs } from './protocol.ts';
import { openCounter } from './rolling/counter.ts';
import { RestartingNode } from './rolling/restarting-node.ts';

const tell: (message: FromNode) => void = tellParent;

async function main({
  options,
  seeds,
  etcdEndpoints,
  ...settings
}: NodeConfig & NodeSettings): Promise<void> {
  const open = (name: string): Database => sqlite({ dir: join(options.dataDir, 'sql', name) });
  const manager = await ClusterNetworkManager.create({
    ...options,
    voters: settings.voters ?? options.voters,
    datacenter: 'loopback',
    rack: settings.rack,
    // Every node holds a lease, so that the failover of a killed node is reported.
    coordination: { nodeLeases: 'always', ...(etcdEndpoints && { etcd: { endpoints: etcdEndpoints } }) },
    ...(settings.bank === true
      ? { shards: branches.map((name, i) => ({ name, group: firstGroup + i, database: open(name) })) }
      : settings.shards
        ? { shards: { ...settings.shards, open: ({ dir }: { readonly dir: string }) => sqlite({ dir }) } }
        : { database: open('data') }),
  });
  const bank = bankNode(manager, tell);
  const grow = growNode(manager, tell);
  const restarting = new RestartingNode(manager, tell);
  void feed(manager);
  const addresses = await startAndJoin(manager, seeds);
  if (settings.sessions === true) manager.sessions.serve(openCounter);
  const handle = async (message: ToNode): Promise<void> => {
    if (message.kind === 'awaitLease') await awaitLease(manager);
    if (message.kind === 'bank') await bank(message.act);
    if (message.kind === 'grow') await grow(message.act);
    if (message.kind === 'rollingRestart') await restarting.restartAll(message.soakMs);
    if (message.kind === 'restarted') restarting.restarted(message.nodeId);
  };
  const stop = (): Promise<void> => manager.leave().then(() => manager.stop());
  await serveNode({ addresses, statusEveryMs: 200, status: () => status(manager), handle, stop });
}

/** Only a node with a lease can acquire a lock. */
async function awaitLease(manager: ClusterNetworkManager): Promise<void> {
  const lock = await manager.locks.acquire(`demo-${manager.nodeId}`);
  await lock.release();
  tell({ kind: 'leased' });
}

function status(manager: ClusterNetworkManager): NodeStatus {
  const leadership = manager.leadership.status();
  return {
    nodeId: manager.nodeId,
    role: leadership.role,
    term: leadership.term,
    leaderId: leadership.leaderId,
    voters: leadership.voters,
    faultTolerance: manager.survives().nodes,
    commitIndex: leadership.commitIndex,
    appliedIndex: leadership.appliedIndex,
    queriesServed: manager.getAllMetrics().loadBalancer['queries_served'] ?? 0,
    members: Object.fromEntries(manager.getClusterMembers().map((member) => [member.id, member.state])),
  };
}

async function feed(manager: ClusterNetworkManager): Promise<void> {
  for await (const event of manager.events()) {
    // A rolling restart moves hundreds of slots, and reports its own progress.
    if (event.type === 'SlotMoved') continue;
    const [subject, text] = [subjectOf(event), eventText(event)];
    tell({ kind: 'event', atMs: wallNowMs(), event: event.type, subject, text });
  }
}

/** The node that an event is about; empty if there is none. */
function subjectOf(event: ClusterEvent): string {
  if ('node' in event) return event.node.id;
  return ('nodeId' in event ? event.nodeId : 'leaderId' in event ? event.leaderId : null) ?? '';
}

await main(attachToParent() as NodeConfig & NodeSettings);
