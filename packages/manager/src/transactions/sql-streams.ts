/**
 * Carries the requests of an open SQL transaction to the node that runs it: from another node's SQL server, or from a gateway's database.
 */
import type { DatabaseChannel } from '@cluster/transactions/database';
import { managerError } from '../errors.ts';
import { type ControlMessage, handleControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { GroupLocator } from '../replication/group-locator.ts';

/** The channel between the servers of `serveSql()`. Only nodes can send on it. */
export interface SqlStreams {
  /** Sets the handler of the requests that other nodes forward to this one. */
  serve(handler: (request: Uint8Array) => Promise<Uint8Array>): void;
  /** Sends a request to a node's handler, once. @throws ClusterError */
  forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}

export class SqlStreamChannel implements SqlStreams {
  readonly #message: ControlMessage<Uint8Array, Uint8Array>;
  #handler: ((request: Uint8Array) => Promise<Uint8Array>) | null = null;
  #messenger: MessengerComponent | null = null;

  constructor(message: ControlMessage<Uint8Array, Uint8Array> = controlMessages.sqlStream) {
    this.#message = message;
  }

  /** To be called when the node has opened its transport. */
  attach(messenger: MessengerComponent): void {
    this.#messenger = messenger;
    handleControl(messenger, this.#message, async (request) => {
      if (this.#handler === null) throw managerError('MANAGER_NO_ENDPOINT', 'This node runs no SQL server.');
      return this.#handler(request);
    });
  }

  serve(handler: (request: Uint8Array) => Promise<Uint8Array>): void {
    this.#handler = handler;
  }

  async forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (this.#messenger === null) throw managerError('MANAGER_NOT_RUNNING', 'The manager is not running.');
    return this.#messenger.request(nodeId, this.#message.id, request, { timeoutMs, failFast: true });
  }
}

/** The channel on which a gateway's database runs its transactions on a replica. */
export class GatewayChannel extends SqlStreamChannel implements DatabaseChannel {
  replicas = (): readonly string[] => [];
  learners = (): readonly string[] => [];

  constructor() {
    super(controlMessages.gatewayTransaction);
  }

  /** As `attach`. @param locator of the main group. */
  open(messenger: MessengerComponent, nodeId: string, locator: GroupLocator): void {
    this.attach(messenger);
    this.replicas = () => locator.candidates();
    this.learners = () => locator.view().learners.filter((id) => id !== nodeId);
  }
}
