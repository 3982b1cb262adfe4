/** A process of managers, configured as in the README. Their state machine counts how often each write was applied. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { type Logger, MetricsRegistry } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';

/** What differs between the managers. */
export interface ManagerOrder {
  readonly nodeId: string;
  readonly address: string;
  readonly secrets: string;
  readonly dataDir: string;
  readonly join: string[];
  readonly voters: { readonly expect: number };
}

export interface NodeView {
  readonly nodeId: string;
  /** The members that it sees as alive, including itself. */
  readonly alive: number;
  /** The members that it sees as dead. */
  readonly dead: readonly string[];
  /** Why it is not ready. Empty if it is. */
  readonly reasons: readonly string[];
  readonly isVoter: boolean;
  readonly isLeader: boolean;
}

/** Totals since a manager started. */
export interface NodeCounts {
  readonly gossipBytes: number;
  readonly gossipPackets: number;
  readonly transportBytes: number;
  readonly suspicions: number;
  /** Open now. */
  readonly connections: number;
}

export interface ProcessLog {
  readonly failedJoins: readonly string[];
  /** Warnings and errors. */
  readonly warnings: readonly string[];
}

export interface BroadcastFigures {
  readonly tookMs: number;
  readonly errors: readonly string[];
  /** The longest stall of the sender's event loop. */
  readonly stalledMs: number;
}

/** A lock that was held. The times are of the machine's monotonic clock, which all processes share. */
export interface LockHold {
  readonly token: number;
  readonly fromNs: bigint;
  readonly toNs: bigint;
}

export interface Writes {
  readonly acknowledged: string[];
  readonly errors: string[];
  longestMs: number;
}

interface Node {
  readonly manager: ClusterNetworkManager;
  readonly metrics: MetricsRegistry;
  readonly applied: Map<string, number>;
  receivedBytes: number;
}

/** The managers that are running, and not about to stop. */
const nodes = new Map<string, Node>();
const [failedJoins, warnings]: [string[], string[]] = [[], []];
/** Long enough that a call fails only if it is stuck. */
const patient = { timeoutMs: 120_000 };

function nodeOf(nodeId: string): Node {
  const node = nodes.get(nodeId);
  if (node === undefined) throw new Error(`There is no manager ${nodeId} here.`);
  return node;
}

/** Observes a manager through its log output, because a listener for its events would disable quiescence. */
function loggerOf(nodeId: string): Logger {
  let [state, warning]: [unknown, string] = [null, ''];
  return {
    log: (level, message, fields = {}) => {
      if (level === 'warn' || level === 'error') {
        warning = `${nodeId}: ${message} ${JSON.stringify(fields)}`;
        warnings.push(`${new Date().toISOString()} ${warning}`);
      }
      if (fields['event'] !== 'LifecycleChanged') return;
      if (state === 'running.joining' && fields['state'] === 'running.alone')
        failedJoins.push(warning || nodeId);
      state = fields['state'];
    },
  };
}

async function start({ address, ...options }: ManagerOrder): Promise<void> {
  const [metrics, applied] = [new MetricsRegistry(), new Map<string, number>()];
  const manager = await ClusterNetworkManager.create(address, {
    ...options,
    metrics,
    logger: loggerOf(options.nodeId),
    stateMachine: {
      apply: (command) => {
        const key = Buffer.from(command).toString();
        applied.set(key, (applied.get(key) ?? 0) + 1);
      },
      snapshot: () => Buffer.from(JSON.stringify([...applied])),
      restore: (bytes) => {
        applied.clear();
        for (const [key, count] of JSON.parse(Buffer.from(bytes).toString()) as [string, number][])
          applied.set(key, count);
      },
    },
  });
  const node: Node = { manager, metrics, applied, receivedBytes: 0 };
  manager.onMessage('Custom', ({ body }) => void (node.receivedBytes += body.length));
  await manager.start();
  nodes.set(options.nodeId, node);
}

async function stop(nodeId: string): Promise<void> {
  const { manager } = nodeOf(nodeId);
  nodes.delete(nodeId);
  await manager.leave();
  await manager.stop();
}

const ofEach = <T>(read: (node: Node) => T | Promise<T>): Promise<T[]> =>
  Promise.all(Array.from(nodes.values(), async (node) => read(node)));

/** One node per event loop iteration, as separate probes would arrive. Twenty in a row would stall the process. */
async function views(): Promise<NodeView[]> {
  const all: NodeView[] = [];
  for (const nodeId of Array.from(nodes.keys())) {
    const node = nodes.get(nodeId);
    if (node !== undefined) all.push(await view(node));
    await setImmediate();
  }
  return all;
}

async function view({ manager }: Node): Promise<NodeView> {
  const { checks, metrics, reasons } = await manager.healthCheck();
  const hasDead = metrics.topology['members_dead'] !== 0;
  const members = hasDead ? manager.getClusterMembers() : [];
  return {
    nodeId: manager.nodeId,
    alive: metrics.topology['members_alive'] ?? 0,
    dead: members.filter(({ state }) => state === 'Dead').map(({ id }) => id),
    reasons,
    isVoter: checks.some(({ name, detail }) => name === 'log' && detail === 'voter'),
    isLeader: metrics.failover['is_leader'] === 1,
  };
}

function counts({ manager, metrics }: Node): NodeCounts {
  const series = Object.entries(metrics.snapshot());
  const total = (name: string): number =>
    series.reduce((sum, [key, value]) => sum + (key.split('{')[0] === name ? value : 0), 0);
  return {
    gossipBytes: total('gossip_bytes_sent'),
    gossipPackets: total('messages_sent'),
    transportBytes: total('bytes_sent'),
    suspicions: total('suspicion_count'),
    connections: manager.getAllMetrics().communication['peers_connected'] ?? 0,
  };
}

async function broadcast([from, bytes]: readonly [string, number]): Promise<BroadcastFigures> {
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const startedMs = performance.now();
  const { failed } = await nodeOf(from).manager.broadcastMessage(
    { kind: 'Custom', topic: 'bench', body: new Uint8Array(bytes) },
    patient,
  );
  const tookMs = performance.now() - startedMs;
  delay.disable();
  return { tookMs, errors: failed.map(({ error }) => error.line), stalledMs: delay.max / 1e6 };
}

/** @returns the node that each query was routed to. */
async function route({ manager }: Node, queries: number): Promise<string[]> {
  const chosen: string[] = [];
  for (let i = 0; i < queries; i++) {
    const one = await manager.routeQuery('SELECT 1');
    chosen.push(one.nodeId);
    await sleep(5);
    one.done({ ok: true, latencyMs: 5 });
  }
  return chosen;
}

/** @param name default: a lock of its own. @returns the error if it fails. */
async function lock({ manager }: Node, name: string | null): Promise<LockHold | string> {
  try {
    const held = await manager.locks.acquire(name ?? `job of ${manager.nodeId}`, patient);
    const fromNs = process.hrtime.bigint();
    await sleep(1);
    const toNs = process.hrtime.bigint();
    await held.release();
    return { token: held.fencingToken, fromNs, toNs };
  } catch (error) {
    return `${manager.nodeId}: ${describeError(error)}`;
  }
}

let writer: { readonly stop: AbortController; readonly writes: Promise<Writes> } | null = null;
let writeCount = 0;

/** One write after another, through each manager in turn. */
async function write(signal: AbortSignal): Promise<Writes> {
  const writes: Writes = { acknowledged: [], errors: [], longestMs: 0 };
  for (; !signal.aborted; await sleep(100)) {
    const manager = [...nodes.values()][writeCount % nodes.size]?.manager;
    if (manager === undefined) continue;
    const [key, startedMs] = [`${process.pid}-${writeCount++}`, performance.now()];
    try {
      await manager.propose(Buffer.from(key), patient);
      writes.acknowledged.push(key);
    } catch (error) {
      writes.errors.push(`${manager.nodeId}: ${describeError(error)}`);
    }
    writes.longestMs = Math.max(writes.longestMs, performance.now() - startedMs);
  }
  return writes;
}

serveParent({
  start: (orders: readonly ManagerOrder[]) => Promise.all(orders.map(start)),
  stop,
  views,
  counts: () => ofEach(counts),
  log: (): ProcessLog => ({ failedJoins: failedJoins.splice(0), warnings: warnings.splice(0) }),
  broadcast,
  receivedBytes: () => ofEach(({ receivedBytes }) => receivedBytes),
  route: (queries: number) => ofEach((node) => route(node, queries)),
  lock: (name: string | null) => ofEach((node) => lock(node, name)),
  startWrites: () => {
    const stopping = new AbortController();
    writer = { stop: stopping, writes: write(stopping.signal) };
  },
  stopWrites: () => (writer?.stop.abort(), writer?.writes),
  applied: async (nodeId: string) => {
    const { manager, applied } = nodeOf(nodeId);
    await manager.barrier(patient);
    return applied;
  },
  // Without a forced GC, which stalls twenty managers for long enough to get them declared dead.
  residentBytes: () => process.memoryUsage.rss(),
});
