/** Serves the requests for a database, both plain and inside a `groupCall`: see `messaging/group-calls.ts`. */
import type { ClusterError } from '@cluster/core';
import { failureOf } from '@cluster/core/support';
import { managerError } from '../../base/errors.ts';
import { type ControlMessage, handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { MessengerComponent, PeerContext } from '../../network/messaging/ports.ts';

type Handler<Request, Response> = (
  request: Request,
  peer: PeerContext,
  group: number,
) => Response | Promise<Response>;

export interface GroupCallServerOptions {
  readonly messenger: Pick<MessengerComponent, 'handle'>;
  /** The group of the sender's default database. */
  readonly defaultGroupOf: (peer: PeerContext) => number | undefined;
  /** Null: the sender may use the group here. */
  readonly refusalOf: (peer: PeerContext, group: number) => ClusterError | null;
}

export class GroupCallServer {
  readonly #messenger: GroupCallServerOptions['messenger'];
  readonly #handlers = new Map<number, Handler<Uint8Array, Uint8Array>>();

  constructor({ defaultGroupOf, messenger, refusalOf }: GroupCallServerOptions) {
    this.#messenger = messenger;
    handleControl(messenger, controlMessages.groupCall, async ({ group, payload, type }, peer) => {
      const handler = this.#handlers.get(type);
      if (handler === undefined)
        throw managerError('MANAGER_MESSAGE_REFUSED', `Message type ${type} cannot be sent to a Raft group.`);
      const refusal = refusalOf(peer, group);
      if (refusal !== null) return { failure: failureOf(refusal) };
      return {
        value: { isDefault: group === defaultGroupOf(peer), payload: await handler(payload, peer, group) },
      };
    });
  }

  /** Handles a control message in both forms. In the released one, the handler gets no group. */
  handle<Request, Response>(
    message: ControlMessage<Request, Response>,
    handler: (
      request: Request,
      peer: PeerContext,
      group?: number,
    ) => NoInfer<Response> | Promise<NoInfer<Response>>,
  ): void {
    handleControl(this.#messenger, message, handler);
    this.handleWrapped(message.id, async (bytes, peer, group) =>
      message.response.encode(await handler(message.request.decode(bytes), peer, group)),
    );
  }

  /** Handles a message type only inside a `groupCall`. */
  handleWrapped(type: number, handler: Handler<Uint8Array, Uint8Array>): void {
    this.#handlers.set(type, handler);
  }
}
