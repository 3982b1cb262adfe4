/**
 * The oracle knows all queues, speeds and faults when it chooses, for all routers. No real router can, so it shows how much is left
 * to gain.
 */
import { meanServiceMs, workers } from '../pool.ts';
import type { RouterContext, Strategy } from '../router.ts';
import { Rival } from './rival.ts';

class Oracle extends Rival {
  /** Queries in transit from all routers, by server. */
  readonly #onTheirWay: number[];

  constructor(context: RouterContext, onTheirWay: number[]) {
    super(context);
    this.#onTheirWay = onTheirWay;
  }

  protected choose(candidates: readonly number[]): number {
    const { pool, router } = this.context;
    const from = pool.servers[router]?.datacenter ?? 0;
    const chosen = this.lowest(candidates, (server) => {
      const { busy, waiting, speed, stalledShare, stallMs, isFailing } = pool.servers[
        server
      ] as (typeof pool.servers)[number];
      if (isFailing) return 1e9;
      const ahead = busy + waiting + (this.#onTheirWay[server] as number);
      const waitMs = (Math.max(0, ahead + 1 - workers) * meanServiceMs) / (workers * speed);
      return waitMs + meanServiceMs / speed + stalledShare * stallMs + pool.roundTripMs(from, server);
    });
    this.#onTheirWay[chosen] = (this.#onTheirWay[chosen] as number) + 1;
    pool.events.setTimer(pool.roundTripMs(from, chosen) / 2, () => {
      this.#onTheirWay[chosen] = (this.#onTheirWay[chosen] as number) - 1;
    });
    return chosen;
  }
}

/** The routers of one pool share the in-transit counts. */
const shared = new WeakMap<object, number[]>();

export const oracle: Strategy = {
  name: 'oracle',
  make: (context) => {
    const onTheirWay = shared.get(context.pool) ?? context.pool.servers.map(() => 0);
    shared.set(context.pool, onTheirWay);
    return new Oracle(context, onTheirWay);
  },
};
