/** Whether a path can be used. */
export type PathState = 'unknown' | 'up' | 'degraded' | 'down';

/** A node's measurements of its path to a peer, as reported to other nodes. */
export interface ReportedLink {
  readonly peer: string;
  readonly state: PathState;
  readonly roundTripMs: number | null;
  readonly packetLoss: number | null;
}
