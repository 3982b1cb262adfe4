/** The load generator: closed-loop clients. */
import { randomBytes } from 'node:crypto';
import { serveParent } from '@cluster/programs/child';
import { ascending, quantile } from '../statistics.ts';
import { openStore, type Store, type StoreOptions } from './stores.ts';

export interface RaftLoad {
  readonly store: string;
  readonly server: string;
  /** `follower-read`: a read that `server` itself executes, also if the store's client would choose another. */
  readonly kind: 'put' | 'read' | 'follower-read';
  readonly clients: number;
  readonly valueBytes: number;
  /** Measurement starts after this time, and after `warmOperations` operations unless they take too long. Default: 0. */
  readonly warmMs?: number;
  readonly warmOperations?: number;
  readonly runMs: number;
  /** Default: 100. */
  readonly keysPerClient?: number;
}

export interface RaftLoadResult {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failed: number;
  /** In total, including the warm-up. */
  readonly operations: number;
}

const usualKeys = 100;
const warmMsMax = 6000;
const stores = new Map<string, Store>();
const store = (name: string): Store => stores.get(name) as Store;

function run({
  store: name,
  server,
  kind,
  clients,
  valueBytes,
  keysPerClient = usualKeys,
  warmMs = 0,
  warmOperations = 0,
  runMs,
}: RaftLoad): Promise<RaftLoadResult> {
  const target = store(name);
  const read = kind === 'follower-read' ? (target.readAt ?? target.read) : target.read;
  const value = randomBytes(valueBytes);
  const tookMs: number[] = [];
  let failed = 0;
  let operations = 0;
  const begunMs = performance.now();
  let startMs = warmOperations === 0 ? begunMs + warmMs : Infinity;
  const warmed = (nowMs: number): boolean =>
    nowMs >= begunMs + warmMs && (operations >= warmOperations || nowMs >= begunMs + warmMsMax);
  const loop = (client: number): Promise<void> =>
    new Promise((resolve) => {
      let turn = Math.floor(Math.random() * keysPerClient);
      const next = (): void => {
        const askedMs = performance.now();
        if (startMs === Infinity && warmed(askedMs)) startMs = askedMs;
        if (askedMs >= startMs + runMs) return resolve();
        const key = `c${client}:${turn++ % keysPerClient}`;
        const done = (ok: boolean): void => {
          const nowMs = performance.now();
          operations++;
          if (!ok) failed++;
          else if (nowMs >= startMs && nowMs < startMs + runMs) tookMs.push(nowMs - askedMs);
          next();
        };
        if (kind === 'put') target.put(server, key, value, done);
        else read(server, key, done);
      };
      next();
    });
  return Promise.all(Array.from({ length: clients }, (_, client) => loop(client))).then(() => {
    const sorted = ascending(tookMs);
    return {
      perSecond: (tookMs.length * 1000) / runMs,
      p50Ms: quantile(sorted, 0.5),
      p99Ms: quantile(sorted, 0.99),
      failed,
      operations,
    };
  });
}

serveParent({
  open: async ({ name, ...options }: StoreOptions & { name: string }): Promise<void> => {
    stores.set(name, await openStore(options));
  },
  run,
});
