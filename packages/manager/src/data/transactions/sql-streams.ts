/** Carries the requests of an open SQL transaction from another node's SQL server to the node that runs it. */
import { managerError } from '../../base/errors.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';

/** The channel between the servers of `serveSql()`. Only nodes can send on it. */
export interface SqlStreams {
  /** Sets the handler of the requests that other nodes forward to this one. */
  serve(handler: (request: Uint8Array) => Promise<Uint8Array>): void;
  /** Sends a request to a node's handler, once. @throws ClusterError */
  forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}

export class SqlStreamChannel implements SqlStreams {
  #handler: ((request: Uint8Array) => Promise<Uint8Array>) | null = null;
  #messenger: MessengerComponent | null = null;

  /** To be called when the node has opened its transport. */
  attach(messenger: MessengerComponent): void {
    this.#messenger = messenger;
    handleControl(messenger, controlMessages.sqlStream, async (request) => {
      if (this.#handler === null) throw managerError('MANAGER_NO_ENDPOINT', 'This node runs no SQL server.');
      return this.#handler(request);
    });
  }

  serve(handler: (request: Uint8Array) => Promise<Uint8Array>): void {
    this.#handler = handler;
  }

  async forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (this.#messenger === null) throw managerError('MANAGER_NOT_RUNNING', 'The manager is not running.');
    return this.#messenger.request(nodeId, controlMessages.sqlStream.id, request, {
      timeoutMs,
      failFast: true,
    });
  }
}
