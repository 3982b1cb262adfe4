/** The port through which bootstrap creates and discards the Raft groups of a node. */

/** The logs of a node for which nobody has named voters. */
export interface OwnLogComponent {
  /** Whether something was written into one of them, or may have been. That never changes back. */
  readonly hasContent: boolean;
  /** Whether this node has given up logs of its own before, perhaps in an earlier process. */
  readonly hasJoined: boolean;
  /** Gives up the empty logs, and waits to be added to those of others; or begins logs of its own. */
  restart(as: 'waiting' | 'alone'): Promise<void>;
  /** From now on, the first write waits until this says that it may go. */
  guard(mayWrite: () => boolean): void;
  /** The answer may have changed. */
  decided(): void;
}
