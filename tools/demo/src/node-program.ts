/** One node of the demo's cluster, as a process of its own. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ClusterError, describeError } from '@cluster/core';
import { type ClusterEvent, type Database, eventText } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
import { branches, shardOf } from './bank/accounts.ts';
import { BankNode } from './bank/bank-node.ts';
import { type FromNode, type NodeConfig, type NodeStatus, type ToNode, wallNowMs } from './protocol.ts';
import { openCounter } from './rolling/counter.ts';
import { RestartingNode } from './rolling/restarting-node.ts';

const tell = (message: FromNode): void => {
  if (process.connected) process.send?.(message);
};

/** A demo that is killed must not leave nodes behind. */
process.on('disconnect', () => process.exit(0));

async function main(): Promise<void> {
  const config = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as NodeConfig;
  const open = (name: string): Database =>
    sqlite({ dir: join(config.dataDir, 'sql', name), worker: pathToFileURL(config.sqlWorker) });
  const databases = (config.bank === true ? branches : ['data']).map(open);
  const [database] = databases;
  const shards = branches.map((branch, i) => shardOf(branch, databases[i] as Database));
  const manager = await ClusterNetworkManager.create({
    nodeId: config.nodeId,
    clusterName: config.clusterName,
    bind: config.bind,
    tls: config.tls,
    gossipKeys: config.gossipKeys,
    dataDir: config.dataDir,
    voters: config.voters,
    datacenter: 'loopback',
    rack: config.rack,
    ...(config.transport === undefined ? {} : { transport: { bind: config.transport } }),
    // Every node holds a lease, so that the failover of a killed node is reported.
    coordination: {
      lives: 'always',
      ...(config.etcdEndpoints === null ? {} : { etcd: { endpoints: config.etcdEndpoints } }),
    },
    ...(database === undefined || config.bank === true ? { shards } : { database }),
  });
  const bank = new BankNode(manager, (report) => tell({ kind: 'bank', report }));
  void feed(manager);
  const restarting = new RestartingNode(manager, tell);
  await manager.start();
  tell({ kind: 'ready', gossip: manager.gossipAddress, transport: manager.transportAddress });
  if (config.seeds.length > 0) await manager.joinCluster(config.seeds);
  if (config.sessions === true) manager.sessions.serve(openCounter);
  tell({ kind: 'joined' });
  const ticker = setInterval(() => tell({ kind: 'status', status: status(manager) }), 200);
  process.on('message', (message: ToNode) => {
    if (message.kind === 'awaitLease') return void awaitLease(manager).catch(fail);
    if (message.kind === 'bank') return void bank.act(message.act).catch(fail);
    if (message.kind === 'rollingRestart') return void restarting.restartAll(message.soakMs);
    if (message.kind === 'restarted') return restarting.restarted(message.nodeId);
    clearInterval(ticker);
    void stop(manager).catch(fail);
  });
}

/** Only a node with a lease can acquire a lock. */
async function awaitLease(manager: ClusterNetworkManager): Promise<void> {
  const lock = await manager.leases.acquire(`demo-${manager.nodeId}`);
  await lock.release();
  tell({ kind: 'leased' });
}

async function stop(manager: ClusterNetworkManager): Promise<void> {
  await manager.leave();
  await manager.stop();
  process.exit(0);
}

function status(manager: ClusterNetworkManager): NodeStatus {
  const leadership = manager.leadership.status();
  return {
    nodeId: manager.nodeId,
    role: leadership.role,
    term: leadership.term,
    leaderId: leadership.leaderId,
    voters: leadership.voters,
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

function fail(error: unknown): void {
  tell({ kind: 'failed', line: ClusterError.is(error) ? error.line : describeError(error) });
  process.exitCode = 1;
  process.disconnect();
}

main().catch(fail);
