/**
 * Paths over one relay. One suffices in most cases (Andersen et al., "Resilient Overlay Networks", 2001), and finding the best of them
 * needs only what every node has measured of its own paths.
 *
 * The cost of a path is its round trip plus the expected delay by loss, which is a retransmission. A relay is worth it where it saves a
 * share of that and some milliseconds, several times in a row; and always where the direct path is down.
 */
import type { CheckpointOf } from '@cluster/core/support';
import type { HealthConfig } from '../config.ts';
import type { ReportedLink } from './link.ts';

export interface Relay {
  readonly node: string;
  readonly costMs: number;
}

/** The shortest time until a retransmission. */
const retransmissionMs = 200;

const isUsable = ({ state, roundTripMs }: ReportedLink): boolean =>
  (state === 'up' || state === 'degraded') && roundTripMs !== null;

/** Expected round-trip time, retransmissions included; infinite on a path that is down. */
export function costMs(link: ReportedLink): number {
  if (!isUsable(link)) return Infinity;
  const answered = (1 - (link.packetLoss ?? 0)) ** 2;
  return (link.roundTripMs ?? 0) + retransmissionMs * (1 - answered);
}

/** Whether local measurements suggest that a relay might help: another node is sufficiently nearer than the peer. */
export function mayGain(
  link: ReportedLink,
  own: readonly ReportedLink[],
  { relayGainMs, relayGainRatio }: HealthConfig,
): boolean {
  if (link.state === 'down') return true;
  const directMs = costMs(link);
  const enoughMs = directMs - Math.max(relayGainMs, relayGainRatio * directMs);
  return directMs < Infinity && own.some((other) => other.peer !== link.peer && costMs(other) < enoughMs);
}

/** The nearest usable peer besides `excluded`; null: there is none. */
export function nearestOther(own: readonly ReportedLink[], excluded: string): string | null {
  const others = own.filter((link) => link.peer !== excluded && isUsable(link));
  return others.toSorted((a, b) => costMs(a) - costMs(b))[0]?.peer ?? null;
}

interface PeerReport {
  readonly atMs: number;
  readonly links: ReadonlyMap<string, ReportedLink>;
}

export type RouteFigures = ReturnType<typeof newRoute>;

export const newRoute = () => ({
  /** The relay in use, or else the best known one. */
  relay: null as string | null,
  savesMs: 0,
  /** The number of consecutive evaluations with that result. */
  betterInRow: 0,
  pointlessInRow: 0,
  /** The direct path was down. When it recovers, a relay without benefit is dropped immediately. */
  wasDead: false,
});

/** The paths that other nodes have measured, as they reported them. */
export class PeerReports {
  readonly #config: HealthConfig;
  readonly #reports = new Map<string, PeerReport>();

  constructor(config: HealthConfig) {
    this.#config = config;
  }

  set(from: string, links: readonly ReportedLink[], nowMs: number): void {
    if (!this.#reports.has(from) && this.#reports.size >= this.#config.pathsMax) return;
    const some = links.slice(0, this.#config.pathsMax);
    this.#reports.set(from, { atMs: nowMs, links: new Map(some.map((link) => [link.peer, link])) });
  }

  delete(from: string): void {
    this.#reports.delete(from);
  }

  /**
   * The relay that reaches a peer best, among the peers of the links `own`; null: there is none.
   * @param current the relay in use: another one must be better by `relayGainRatio`.
   */
  bestRelay(peer: string, own: Iterable<ReportedLink>, current: string | null, nowMs: number): Relay | null {
    const { relayGainRatio, routesIntervalMs } = this.#config;
    let [best, bestMs]: [Relay | null, number] = [null, Infinity];
    for (const link of own) {
      if (link.peer === peer) continue;
      const report = this.#reports.get(link.peer);
      // Two reports may be missed.
      if (report === undefined || nowMs - report.atMs > 3 * routesIntervalMs) continue;
      const onward = report.links.get(peer);
      const cost = onward === undefined ? Infinity : costMs(link) + costMs(onward);
      const comparedMs = link.peer === current ? cost * (1 - relayGainRatio) : cost;
      if (comparedMs < bestMs) [best, bestMs] = [{ node: link.peer, costMs: cost }, comparedMs];
    }
    return best;
  }

  checkpoint() {
    return Array.from(this.#reports, ([from, { atMs, links }]) => ({
      from,
      atMs,
      links: [...links.values()],
    }));
  }

  restore(saved: CheckpointOf<PeerReports>): void {
    this.#reports.clear();
    for (const { from, atMs, links } of saved) this.set(from, links, atMs);
  }
}
