/** A contender of `bench fetch`: concurrent callers, each of which sends a GET and reads its body before the next. */
import { startBalancer } from '@cluster/balancer/node';
import { silentLogger } from '@cluster/core';
import { serveParent } from '@cluster/programs/child';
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

/** Imported on demand, because undici installs its own global dispatcher, which the other contenders would use. */
const poolOf = async (urls: string[]) => new (await import('undici')).default.BalancedPool(urls);

/** All but the last use Node's `fetch`. */
const contenders = {
  ours: async (endpoints) =>
    fetching((await startBalancer({ endpoints }, { logger: silentLogger })).fetch, ''),
  'round robin': (urls) => {
    let turn = 0;
    return (path) => fetching(fetch, urls[turn++ % urls.length] as string)(path);
  },
  'BalancedPool fetch': async (urls) =>
    fetching(fetch, urls[0] as string, { dispatcher: await poolOf(urls) }),
  'with RetryAgent': async (urls) => {
    const { RetryAgent } = (await import('undici')).default;
    // Like ours: three attempts, with the least delay.
    const dispatcher = new RetryAgent(await poolOf(urls), { maxRetries: 2, minTimeout: 1, maxTimeout: 1 });
    return fetching(fetch, urls[0] as string, { dispatcher });
  },
  'BalancedPool request': async (urls) => {
    const pool = await poolOf(urls);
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
