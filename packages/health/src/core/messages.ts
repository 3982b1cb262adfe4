/** The inputs and effects of the core: plain data, so that all of it can be recorded and replayed. */
import type { LossRound } from './packet-loss.ts';
import type { ReportedLink } from './link.ts';

/** The inputs of the core, as data. */
export type HealthInput =
  | { readonly type: 'WATCH'; readonly peer: string }
  | { readonly type: 'UNWATCH'; readonly peer: string }
  /** Something suggests that the path is down. */
  | { readonly type: 'PROBE_NOW'; readonly peer: string }
  /** `roundTripMs` is null when the prober reports no response. */
  | {
      readonly type: 'PROBE_DONE';
      readonly peer: string;
      readonly probe: number;
      readonly roundTripMs: number | null;
      /** Absent if the prober does not count datagrams. */
      readonly datagrams?: LossRound;
      /** The error of a failed probe, for the trace. */
      readonly code?: string;
      readonly reason?: string;
    }
  /** Total of the bytes that the peer has acknowledged. */
  | { readonly type: 'ACKNOWLEDGED'; readonly peer: string; readonly bytes: number }
  | { readonly type: 'BANDWIDTH_MEASURED'; readonly peer: string; readonly mbps: number }
  /** The verdict on a peer from live traffic. */
  | {
      readonly type: 'ERROR_RATES_EVALUATED';
      readonly peer: string;
      readonly observers: number;
      readonly needed: number;
      readonly failureRatio: number;
    }
  /** The measurements of another node. */
  | { readonly type: 'REPORTED'; readonly from: string; readonly links: readonly ReportedLink[] };

/** Why a probe counts as lost. */
export type LossCause = 'timeout' | 'error' | 'invalid';

/** A change in the state of a path or its peer. */
export interface HealthEvent {
  /**
   * `Up`, `Degraded`, `Down`: the state of the path. `Failing`: several nodes see calls to the peer fail (a gray failure). `Working`: the
   * peer may get calls again. `Relayed`: `relay` is better than the direct path. `Direct`: the direct path is best again.
   */
  readonly type: 'Up' | 'Degraded' | 'Down' | 'Failing' | 'Working' | 'Relayed' | 'Direct';
  readonly peer: string;
  /** Monotonic. */
  readonly atMs: number;
  /** The relay, in `Relayed`. */
  readonly relay?: string;
  /** Expected saving of the relay per round trip, in `Relayed`; absent where the direct path is down. */
  readonly savesMs?: number;
}

/** The effects of the core, as data. */
export type HealthEffect =
  | {
      readonly type: 'sendProbe';
      readonly peer: string;
      readonly probe: number;
      /** The number of datagrams to send, for a prober that counts them. */
      readonly datagrams: number;
    }
  | { readonly type: 'answered'; readonly peer: string; readonly roundTripMs: number }
  | { readonly type: 'lost'; readonly peer: string; readonly cause: LossCause }
  /** A stale probe completion: late, duplicated, or for a path that is no longer watched. */
  | { readonly type: 'ignored' }
  /** The table is full. */
  | { readonly type: 'refused'; readonly peer: string }
  | { readonly type: 'notify'; readonly event: HealthEvent };
