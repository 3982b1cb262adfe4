/** Stateful sessions: calls, listeners that keep their position, and administration. */
import type { OpenSession } from '@cluster/manager';
import { invariants } from '../invariants.ts';
import { pick } from '../mix.ts';
import { NodeProcess } from '../node-process.ts';
import { nextOf, type NodeOperation, type Operation } from './operation.ts';

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Its state and its response list all the requests that it has applied. It emits each as an event. */
export const openSession: OpenSession = (_id, saved) => {
  let state = saved === null ? '' : decoder.decode(saved);
  return {
    handle: async (request, call) => {
      call.emit(request);
      return encoder.encode((state += `${decoder.decode(request)} `));
    },
    save: () => encoder.encode(state),
  };
};

/** A client may call only the sessions that it has opened. */
const sessionOf = ({ process }: Operation, name: string): string =>
  process instanceof NodeProcess ? name : `web-${name}`;

export class Sessions {
  /** The latest acknowledged request of each session. */
  readonly #acknowledged = new Map<string, { readonly id: string; readonly calledMs: number }>();
  /** The last event that each host has received, and the request that emitted it. */
  readonly #positions = new Map<string, { readonly after: number; readonly id: string | null }>();

  /** @returns all requests that the session has applied. */
  async call(operation: Operation, name = `cart-${operation.prng.below(3)}`): Promise<string[]> {
    const { api, deployment, id } = operation;
    const session = sessionOf(operation, name);
    const [calledMs, before] = [deployment.world.nowMs, this.#acknowledged.get(session)];
    const response = decoder.decode(await api.sessions.call(session, encoder.encode(id)));
    const applied = response.trimEnd().split(' ');
    const hasLost =
      before !== undefined && deployment.wasCalmSince(before.calledMs) && !applied.includes(before.id);
    if (hasLost || applied.at(-1) !== id || new Set(applied).size < applied.length)
      void deployment.fail(
        invariants.sessionsExact,
        `${session} answered ${id} after ${before?.id} with ${response}`,
      );
    this.#acknowledged.set(session, { id, calledMs });
    return applied;
  }

  /** Calls a session, and listens from the host's stored position up to that call's event. Only an `Overflow` excuses a gap. */
  async listen(operation: Operation): Promise<void> {
    const { api, deployment, id, process } = operation;
    const from = this.#positions.get(process.name) ?? { after: 0, id: null };
    const calledMs = deployment.world.nowMs;
    const applied = await this.call(operation, 'room');
    const events = api.sessions.listen(sessionOf(operation, 'room'), { after: from.after });
    try {
      for (let previous = from.id; previous !== id;) {
        const event = await nextOf(operation, events);
        const emitter = event.type === 'Emitted' ? decoder.decode(event.body) : null;
        this.#positions.set(process.name, { after: event.number, id: emitter });
        if (emitter === null) return;
        if (
          previous !== null &&
          applied[applied.indexOf(emitter) - 1] !== previous &&
          deployment.wasCalmSince(calledMs)
        )
          await deployment.fail(
            invariants.feedComplete,
            `${id} got the event of ${emitter} after that of ${previous}; the session has applied ${applied.join()}`,
          );
        previous = emitter;
      }
    } finally {
      await events.return?.();
    }
  }

  /** A session that has ended starts again without its state. */
  async end(operation: Operation): Promise<void> {
    const { api, deployment, id } = operation;
    await this.call(operation, id);
    const session = sessionOf(operation, id);
    await api.sessions.end(session);
    const response = decoder.decode(await api.sessions.call(session, encoder.encode('again')));
    if (response !== 'again ')
      await deployment.fail(invariants.sessionsExact, `${id} has ended, and still answers ${response}`);
  }

  /** Moves a session to another node. Its next call shows whether it has lost anything. */
  async migrate(operation: NodeOperation): Promise<void> {
    const { api, prng } = operation;
    await this.call(operation, 'cart-0');
    const found = prng.chance(0.5) ? await api.sessions.get('cart-0') : prng.pick(await api.sessions.list());
    if (!found) throw new Error('the session that has just responded is not found');
    await api.sessions.migrate(found.sessionId, pick(prng, api.getAliveMembers()).id);
  }
}
