/** Runs in a thread that several databases share: see `shared-thread.ts`. */
import type { Reply, Request } from '../messages.ts';

type Handler = (request: Request) => Reply;

/** Only so many connections keep their page caches, of up to 2 MB each. */
const cachesMax = 16;

/**
 * Passes each request to the handler of its connection. Connections stay open, because those that were closed would keep their file
 * descriptors until a garbage collection.
 * @param own handles requests that name no connection.
 */
export function byConnection(own: Handler, open: (path: string) => Handler): Handler {
  const handlers = new Map<number, Handler>();
  /** The least recently used comes first. */
  const recent = new Set<Handler>();
  return (request) => {
    const { connection } = request;
    if (connection === undefined) {
      if (request.call === 'close') for (const handler of handlers.values()) handler(request);
      return own(request);
    }
    const handler = handlers.get(connection.id) ?? open(connection.path);
    recent.delete(handler);
    if (request.call === 'disconnect') {
      handlers.delete(connection.id);
      return handler({ ...request, call: 'close' });
    }
    handlers.set(connection.id, handler);
    if (recent.add(handler).size > cachesMax) {
      const [oldest = handler] = recent;
      recent.delete(oldest);
      oldest({ id: 0, call: 'shrink', args: [] });
    }
    return handler(request);
  };
}
