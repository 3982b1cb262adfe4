/** `manager.sessions`: available from construction, and rejects calls while the manager is not running. */
import type { CallOptions } from '@cluster/core';
import type {
  ListenOptions,
  OpenSession,
  SessionEvent,
  SessionInfo,
  Sessions,
  SessionService,
} from '@cluster/sessions';
import { sessionCalls } from '@cluster/sessions/support';

type Traced = (work: () => Promise<Uint8Array>) => Promise<Uint8Array>;

export class SessionAccess implements Sessions {
  readonly #running: (what: string) => SessionService;
  readonly #traced: Traced | undefined;

  /**
   * @param running throws if sessions cannot be used now.
   * @param traced wraps a call in a span. Undefined: nothing is traced.
   */
  constructor(running: (what: string) => SessionService, traced: Traced | undefined) {
    this.#running = running;
    this.#traced = traced;
  }

  serve(open: OpenSession): void {
    this.#service('sessions.serve', { open }).serve(open);
  }

  call(sessionId: string, request: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    try {
      const service = this.#running('sessions.call');
      if (this.#traced === undefined) return service.call(sessionId, request, options);
      return this.#traced(() => service.call(sessionId, request, options));
    } catch (error) {
      return Promise.reject(sessionCalls.mistake('sessions.call', { sessionId, request }, options) ?? error);
    }
  }

  async end(sessionId: string, options?: CallOptions): Promise<void> {
    return this.#service('sessions.end', { sessionId }, options).end(sessionId, options);
  }

  listen(sessionId: string, options?: ListenOptions): AsyncIterableIterator<SessionEvent> {
    return this.#service('sessions.listen', { sessionId }, options).listen(sessionId, options);
  }

  async list(options?: CallOptions): Promise<readonly SessionInfo[]> {
    return this.#service('sessions.list', {}, options).list(options);
  }

  async get(sessionId: string, options?: CallOptions): Promise<SessionInfo | null> {
    return this.#service('sessions.get', { sessionId }, options).get(sessionId, options);
  }

  async migrate(sessionId: string, toNodeId: string, options?: CallOptions): Promise<SessionInfo> {
    const service = this.#service('sessions.migrate', { sessionId, toNodeId }, options);
    return service.migrate(sessionId, toNodeId, options);
  }

  /**
   * The service validates the arguments of each call. Without the service they are validated here, because an invalid argument is
   * reported first.
   */
  #service(
    what: string,
    values: Parameters<typeof sessionCalls.check>[1],
    options?: CallOptions | ListenOptions,
  ): SessionService {
    try {
      return this.#running(what);
    } catch (error) {
      sessionCalls.check(what, values, options);
      throw error;
    }
  }
}
