/** The types of what an application gives to `sessions.serve`. */

export interface SessionCall {
  /** The epoch of the session's slot, which rises with every change of owner. Storage that checks it can refuse an earlier owner. */
  readonly epoch: number;
  /** The caller, as its certificate says: `node/<id>` or `client/<id>`. */
  readonly from: string;
  /** Aborts when the caller gives up, when the time of the call is up, or when this node may no longer serve the session. */
  readonly signal: AbortSignal;
  /**
   * Sends up to 16 KiB to all who listen to the session, once the request has succeeded and another node has the new state. Copies the bytes.
   * @returns the number of the event, with which `listen` can resume after it. Numbers rise by one.
   */
  readonly emit: (event: Uint8Array) => number;
  /** Ends the session once the request has succeeded. The next request opens a new one. */
  readonly end: () => void;
}

/** Your code behind one open session. */
export interface SessionHandler {
  /** Answers a request with at most 64 KiB. Called for one request at a time. When it fails, the session is opened again as it was last saved. The request shares its `buffer` with others: copy it before you transfer it. */
  handle(request: Uint8Array, call: SessionCall): Promise<Uint8Array> | Uint8Array;
  /**
   * Returns the state of the session after a request, at most 64 KiB. Put larger state into the database, and return its key here. Without this
   * method the session has no state.
   */
  save?(): Uint8Array;
  /** Called when the session is closed at this node, because it was idle for an hour, has moved, or has failed. */
  close?(): void;
  /**
   * Lets the session handle a request while another one of its requests is running and waits for that, because it calls a session that calls this
   * one. Without this, such a call fails with `MANAGER_SESSION_CIRCLE`.
   */
  readonly reentrant?: boolean;
}

/** Opens a session. @param state what `save` returned last, at whichever node that was. Null: this is a new session. */
export type OpenSession = (id: string, state: Uint8Array | null) => SessionHandler;
