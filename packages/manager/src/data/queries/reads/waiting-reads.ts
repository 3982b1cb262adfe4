/**
 * Keeps the wait for a read index out of the balancer's count of requests in flight.
 *
 * Far from its leader, a replica holds many linearizable reads that cost it nothing. Their open routes would make it look busier than a
 * replica in another datacenter, and the router cannot see when a wait ends. So while a replica's reads mostly wait, their routes are
 * closed immediately. The balancer then judges it by the load that it reports, and by samples of its latency without the wait.
 */
import type { ServerReport } from '../../../network/messaging/query-request.ts';
import type { BalancerPort } from '../ports.ts';

/** Within a datacenter, the wait stays part of the latency: the leader, which saves a hop, is the quickest replica there. */
const waitMinMs = 5;
const sampleEveryMs = 100;

/** The part of a response's latency that the balancer must not see. */
export const distantWaitMs = ({ waitedMs }: ServerReport): number => (waitedMs < waitMinMs ? 0 : waitedMs);

export class WaitingReads {
  readonly #balancer: Pick<BalancerPort, 'pick' | 'report'>;
  /** The replicas whose latest read has mostly waited, and when the next sample of each is due. */
  readonly #nodes = new Map<string, number>();

  constructor(balancer: Pick<BalancerPort, 'pick' | 'report'>) {
    this.#balancer = balancer;
  }

  has(nodeId: string): boolean {
    return this.#nodes.has(nodeId);
  }

  /** Records a response to linearizable reads. @param isReported whether a route has told the balancer of it. */
  served(
    nodeId: string,
    { load, waitedMs }: ServerReport,
    sentMs: number,
    nowMs: number,
    isReported: boolean,
  ): void {
    const latencyMs = Math.max(0, nowMs - sentMs - waitedMs);
    const sampleAtMs = this.#nodes.get(nodeId);
    const isWaiting = waitedMs >= Math.max(waitMinMs, latencyMs);
    if (!isWaiting) this.forget(nodeId);
    else if (nowMs >= (sampleAtMs ?? nowMs)) this.#nodes.set(nodeId, nowMs + sampleEveryMs);
    if (isReported || sampleAtMs === undefined) return;
    if (nowMs >= sampleAtMs || !isWaiting)
      this.#balancer.pick({ candidates: [nodeId] })?.done({ ok: true, latencyMs, load: load ?? undefined });
    else if (load !== null) this.#balancer.report(nodeId, load);
  }

  /** After a failure, the balancer has to see every outcome again. */
  forget(nodeId: string): void {
    this.#nodes.delete(nodeId);
  }
}
