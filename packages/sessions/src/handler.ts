/** The context of one request to a session. */
export interface SessionCall {
  /**
   * Identifies the call. If the node dies before the response is replicated, the handler runs again on another node with the same ID.
   * Use it as the `idempotencyKey` of a side effect.
   */
  readonly id: string;
  /** The epoch of the session's slot, which increases with each change of owner. Use it as a fencing token for external storage. */
  readonly epoch: number;
  /** The caller's certificate identity: `node/<id>` or `client/<id>`. */
  readonly from: string;
  /** Aborts when the caller cancels, the call times out, or this node loses ownership of the session. */
  readonly signal: AbortSignal;
  /**
   * Publishes an event of up to 16 KiB to the session's listeners, once the request has succeeded and the new state is
   * replicated. Copies the bytes.
   * @returns the event's sequence number, from which `listen` can resume. Numbers are consecutive.
   */
  readonly emit: (event: Uint8Array) => number;
  /** Ends the session once the request has succeeded. The next request opens a new one. */
  readonly end: () => void;
}

/** The handler of one open session. */
export interface SessionHandler {
  /**
   * Handles a request and returns a response of at most 64 KiB. Requests run one at a time. If it throws, the session
   * is reopened from its last saved state. The request shares its `buffer`: copy it before you transfer it.
   */
  handle(request: Uint8Array, call: SessionCall): Promise<Uint8Array> | Uint8Array;
  /**
   * Returns the session state after a request, synchronously and in at most 64 KiB. Store larger state in the database
   * and return its key. Without this method the session is stateless.
   */
  save?(): Uint8Array;
  /**
   * Called when the session closes on this node: after the idle timeout, a migration or a failure. It may be `async`:
   * a graceful leave waits for it, but nothing else does. Errors are logged.
   */
  close?(): unknown;
  /**
   * Allows a request to run while another request of this session waits for it, in a call cycle through other
   * sessions. Otherwise such a call fails with `MANAGER_SESSION_CIRCLE`.
   */
  readonly reentrant?: boolean | undefined;
}

/** Opens a session, synchronously. @param state the last result of `save`, from any node. Null for a new session. */
export type OpenSession = (id: string, state: Uint8Array | null) => SessionHandler;
