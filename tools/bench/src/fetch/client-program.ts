/** A contender of `bench fetch`: concurrent callers, each of which sends a GET and reads its body before the next. */
import { startBalancer } from '@cluster/balancer/node';
import { silentLogger } from '@cluster/core';
import { serveParent } from '@cluster/programs/child';
import { BalancedPool, RetryAgent } from 'undici';
import { ascending, quantile } from '../statistics.ts';

export interface LoadOrder {
  readonly callers: number;
  readonly runMs: number;
}

/** Rates and latencies count successful requests only. */
export interface LoadRun {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly cpuUs: number;
  readonly failedShare: number;
}

type Get = (path: string) => Promise<string>;

const fetching =
  (send: typeof fetch, origin: string, init?: object): Get =>
  async (path) =>
    (await send(origin + path, init)).text();

/** All but the last use Node's `fetch`. */
const contenders = {
  ours: async (endpoints) =>
    fetching((await startBalancer({ endpoints }, { logger: silentLogger })).fetch, ''),
  'round robin': (urls) => {
    let turn = 0;
    return (path) => fetching(fetch, urls[turn++ % urls.length] as string)(path);
  },
  'BalancedPool fetch': (urls) => fetching(fetch, urls[0] as string, { dispatcher: new BalancedPool(urls) }),
  // Like ours: three attempts, without a delay.
  'with RetryAgent': (urls) =>
    fetching(fetch, urls[0] as string, {
      dispatcher: new RetryAgent(new BalancedPool(urls), { maxRetries: 2, minTimeout: 1, maxTimeout: 1 }),
    }),
  'BalancedPool request': (urls) => {
    const pool = new BalancedPool(urls);
    return async (path) => (await pool.request({ method: 'GET', path })).body.text();
  },
} satisfies Record<string, (urls: string[]) => Get | Promise<Get>>;

export type Contender = keyof typeof contenders;

let get: Get;

async function use({ name, urls }: { readonly name: Contender; readonly urls: string[] }): Promise<void> {
  get = await contenders[name](urls);
}

async function run({ callers, runMs }: LoadOrder): Promise<LoadRun> {
  const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  const latenciesMs: number[] = [];
  let [sent, inTime] = [0, 0];
  const call = async (): Promise<void> => {
    for (let sentMs = startMs; sentMs < startMs + runMs; sentMs = performance.now()) {
      const path = `/${sent++}`;
      const body = await get(path).catch(() => null);
      if (body === null) continue;
      if (body.trimEnd() !== path) throw new Error(`The response to ${path} belongs to another request.`);
      const nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
      if (nowMs <= startMs + runMs) inTime++;
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  const { user, system } = process.cpuUsage(cpuBefore);
  const sorted = ascending(latenciesMs);
  return {
    perSecond: (1000 * inTime) / runMs,
    p50Ms: quantile(sorted, 0.5),
    p99Ms: quantile(sorted, 0.99),
    cpuUs: (user + system) / sorted.length,
    failedShare: 1 - sorted.length / sent,
  };
}

serveParent({ use, run });
