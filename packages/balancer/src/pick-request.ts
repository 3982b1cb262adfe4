/** The request to route. */
export interface PickRequest {
  /**
   * The key that the request accesses. The replica map resolves it to the nodes that can serve it. An empty key is never hot, and has no
   * preferred replicas.
   */
  readonly key?: string | undefined;
  /**
   * Treats the key's replicas as a preference: `adaptive` picks other nodes while the replicas are much busier.
   * Default false: only the replicas may be picked.
   */
  readonly prefersReplicas?: boolean | undefined;
  /** If true, the request may go to a spare replica of a hot key. Default false. */
  readonly readOnly?: boolean | undefined;
  /** Only these nodes. */
  readonly candidates?: readonly string[] | undefined;
  /**
   * Preferred nodes: `adaptive` picks others only while these are much busier. Ignored if the key restricts the request to its replicas.
   */
  readonly preferred?: readonly string[] | undefined;
  /** Never these nodes, e.g. those that a retry has already tried. */
  readonly exclude?: readonly string[] | undefined;
  /** Sticky sessions: requests with the same ID go to the same endpoint while it is in service. An empty ID is no session. */
  readonly sessionId?: string | undefined;
  /**
   * The SQL statement without its parameters, or any other label for requests of similar cost. `adaptive` learns its cost on each
   * endpoint.
   */
  readonly statement?: string | undefined;
  /**
   * With `adaptive`, a `High` or `Critical` request does not probe an ejected or failing endpoint while a healthy one can serve it, unless
   * no other request does so within `ejection.baseMs`. Default `Normal`.
   */
  readonly priority?: 'Critical' | 'High' | 'Normal' | 'Low' | undefined;
}
