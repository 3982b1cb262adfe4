/** One node as a process of its own: a manager with sessions, and with the three branches of the bank. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
import { parseTransactionId } from '@cluster/transactions';
import { type Branch, BranchDatabase, branches, type Contents, firstGroup } from './bank.ts';
import { exitWithParent, failWith, tellParent } from './child-program.ts';
import type { Calls, FromManager, ManagerConfig, ToManager } from './protocol.ts';
import { registerSession } from './register-session.ts';
import { Teller } from './tellers.ts';

const statusEveryMs = 50;
const countTimeoutMs = 20_000;
const callTimeoutMs = 1000;
const callPauseMs = 50;
/** After the last yes vote: the decision may or may not have been sent by then. */
const dieWithinMs = 6;

const tell: (message: FromManager) => void = tellParent;
exitWithParent();

async function main(): Promise<void> {
  const config = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as ManagerConfig;
  const { transportBind, seeds, evidence, lifeTtlMs, sqlWorker, ...settings } = config;
  let mustDie = false;
  const databases = branches.map(
    (branch) =>
      new BranchDatabase((id) => {
        // Votes are asked for in the order of the names, so this was the last.
        const isLast = branch === branches.at(-1) && parseTransactionId(id)?.node === config.nodeId;
        if (mustDie && isLast) dieSoon();
      }),
  );
  const manager = await ClusterNetworkManager.create({
    ...settings,
    transport: { bind: transportBind },
    coordination: { lives: 'always', lifeTtlMs },
    shards: branches.map((name, i) => ({
      name,
      group: firstGroup + i,
      database: databases[i] as BranchDatabase,
    })),
    trace: { steps: 0 },
    ...(sqlWorker === null
      ? {}
      : { database: sqlite({ dir: join(config.dataDir, 'sql'), worker: pathToFileURL(sqlWorker) }) }),
  });
  const teller = new Teller(manager, evidence);
  void followFailovers(manager);
  manager.onMessage('Custom', ({ topic }) => ({ kind: 'Custom', topic }));
  let calls: (Calls & { answered: number }) | null = null;
  const call = async (nodeId: string, order: number): Promise<void> => {
    const own = (calls = { order, answered: 0 });
    for (;;) {
      // A newer order has replaced this one.
      if (calls !== own) return;
      try {
        await manager.sendMessage(nodeId, { kind: 'Custom', topic: 'call' }, { timeoutMs: callTimeoutMs });
        own.answered++;
      } catch {
        // The next one may get through.
      }
      await sleep(callPauseMs);
    }
  };
  await manager.start();
  manager.sessions.serve(registerSession(config.nodeId));
  if (seeds.length > 0) await manager.joinCluster(seeds);
  tell({ kind: 'ready', gossip: manager.gossipAddress, transport: manager.transportAddress });
  setInterval(() => {
    const { is_steward: controller, life_held: lease } = manager.getAllMetrics().failover;
    const leads = manager.leadership.status().role === 'leader';
    const { relayed_connections: relayed = 0 } = manager.getAllMetrics().communication;
    const { transfers } = teller;
    const status = {
      leads,
      isController: controller === 1,
      holdsLease: lease === 1,
      transfers,
      calls,
      relayed,
    };
    tell({ kind: 'status', status });
  }, statusEveryMs);
  process.on('message', (message: ToManager) => {
    switch (message.kind) {
      case 'open':
        return teller.open();
      case 'close':
        return void teller.close().then(() => tell({ kind: 'closed' }), failWith);
      case 'count':
        return void count(manager, databases).catch(failWith);
      case 'dieDeciding':
        mustDie = true;
        return;
      case 'call':
        return void call(message.nodeId, message.order);
      case 'stop':
        void manager.stop().then(() => process.exit(0), failWith);
    }
  });
}

/** Sometimes before the coordinator has heard of the vote, sometimes when its decision is written. */
function dieSoon(): void {
  const die = (): void => void process.kill(process.pid, 'SIGKILL');
  const ms = Math.floor(Math.random() * dieWithinMs);
  if (ms === 0) setImmediate(die);
  else setTimeout(die, ms);
}

async function count(manager: ClusterNetworkManager, databases: readonly BranchDatabase[]): Promise<void> {
  const counted = await Promise.all(
    branches.map(async (branch, i): Promise<[Branch, Contents]> => {
      // After this read, all previously acknowledged writes are applied here.
      await manager.read('sum', { group: firstGroup + i, timeoutMs: countTimeoutMs });
      return [branch, (databases[i] as BranchDatabase).contents];
    }),
  );
  const inDoubt = await manager.transactions.inDoubt();
  const byBranch = Object.fromEntries(counted) as Record<Branch, Contents>;
  tell({ kind: 'counted', count: { branches: byBranch, inDoubt } });
}

async function followFailovers(manager: ClusterNetworkManager): Promise<void> {
  for await (const event of manager.events())
    if (event.type === 'FailoverStarted' && !event.planned)
      tell({ kind: 'failoverStarted', nodeId: event.nodeId });
}

main().catch(failWith);
