/** The inputs and effects of the core: plain data, so that all of it can be recorded and replayed. */
import type { StrategyName } from '../config.ts';
import type { EndpointInput, LoadReport } from './endpoint.ts';
import type { EjectionCause } from './endpoint.machine.ts';
import type { Explanation, RouteReason } from './explanation.ts';

/** The restrictions on the endpoints for a query. */
export interface Restrictions {
  readonly candidates?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** Nodes that the replica map returned for the key; absent = any node. */
  readonly replicas?: readonly string[] | undefined;
  /** Preferred nodes. Other nodes can serve the query too, but less well. */
  readonly preferred?: readonly string[] | undefined;
  /** The node of the query's session: it gets the query unless it is out of use; while it drains, too. */
  readonly pinned?: string | undefined;
  /** The node gets the query in every state. */
  readonly isStrict?: boolean | undefined;
  /** The query's session. It is hashed to an endpoint unless `pinned` can take the query. */
  readonly newSession?: string | undefined;
  /** Its SQL statement: adaptive learns what it costs at each node. */
  readonly statement?: string | undefined;
  /** Its priority is High or Critical: adaptive leaves probes to other queries. */
  readonly isUrgent?: boolean | undefined;
}

/** A query for which an endpoint is chosen. */
type QueryToRoute = Restrictions & { readonly key?: string; readonly readOnly?: boolean };

/** The inputs of the core, as data. */
export type BalancerInput =
  | { readonly type: 'SET_ENDPOINTS'; readonly endpoints: readonly EndpointInput[] }
  /** From 0 to 1; null = not known. */
  | { readonly type: 'SET_PATHS'; readonly qualities: readonly (readonly [string, number | null])[] }
  | { readonly type: 'SET_STRATEGY'; readonly strategy: StrategyName }
  | ({ readonly type: 'PICK' } & QueryToRoute)
  /** Reports what a pick would choose. */
  | ({ readonly type: 'EXPLAIN' } & QueryToRoute)
  | {
      readonly type: 'OUTCOME';
      readonly route: number;
      /** null = unknown. */
      readonly ok: boolean | null;
      /** If the endpoint responded with an error: a bit for its kind. */
      readonly errorKind?: number;
      /** Absent: the time since the pick. */
      readonly latencyMs?: number;
      readonly load?: LoadReport;
      /** Why the caller ended a request whose outcome is unknown. */
      readonly abortedBy?: 'timeout' | 'caller';
    }
  /** The response has begun, and the route stays open for as long as it lasts. */
  | { readonly type: 'STREAMING'; readonly route: number }
  /** A request that may be hedged has ended, or was cancelled. `isLate`: it took far longer than other requests. */
  | {
      readonly type: 'LATENESS';
      readonly nodeId: string;
      readonly tookMs: number;
      readonly isLate: boolean;
    }
  | { readonly type: 'REPORT'; readonly nodeId: string; readonly load: LoadReport }
  | { readonly type: 'DRAIN'; readonly nodeId: string }
  | { readonly type: 'RESUME'; readonly nodeId: string };

/** A change of an endpoint's mode, or a refused change. */
export type EndpointChange =
  | {
      readonly type: 'Ejected';
      readonly nodeId: string;
      readonly cause: EjectionCause;
      readonly ejection: number;
      /** `Infinity` for a draining endpoint, which stays ejected until `resume`. */
      readonly ejectionMs: number;
    }
  | { readonly type: 'EjectionRefused'; readonly nodeId: string }
  | { readonly type: 'Probing'; readonly nodeId: string }
  | { readonly type: 'Restored'; readonly nodeId: string }
  | { readonly type: 'Draining'; readonly nodeId: string };

/** The effects of the core, as data. */
export type BalancerEffect =
  | {
      readonly type: 'routed';
      readonly route: number;
      readonly nodeId: string;
      readonly strategy: StrategyName;
      readonly reason: RouteReason;
      /** The reason in full, for the trace. Absent while none is recorded. */
      readonly because?: string | undefined;
      /** Own requests in flight there, this one included. */
      readonly inFlight: number;
    }
  /** No endpoint may take the query. */
  | { readonly type: 'notRouted' }
  | { readonly type: 'explained'; readonly explanation: Explanation | null }
  /** A route was closed; `inFlight` own requests are left. */
  | { readonly type: 'closed'; readonly nodeId: string; readonly inFlight: number }
  | { readonly type: 'expired'; readonly nodeId: string; readonly cause: 'time' | 'overflow' }
  | { readonly type: 'ignored'; readonly what: 'outcome' | 'report' }
  | { readonly type: 'notify'; readonly event: EndpointChange };
