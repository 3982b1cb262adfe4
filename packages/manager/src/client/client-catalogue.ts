/** A client's copy of the shard catalogue. */
import type { Deadline } from '../base/deadline.ts';
import { controlMessages } from '../network/messaging/control-messages.ts';
import { tryControl } from '../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';
import type { Catalogue, CatalogueSource } from '../replication/catalogue/catalogue.ts';

const pauseMs = 100;

export interface ClientCatalogueOptions {
  readonly messenger: Pick<MessengerComponent, 'request'> & Partial<Pick<MessengerComponent, 'onPeer'>>;
  /** In the order in which to ask them. @throws ClusterError once the client has stopped. */
  readonly nodes: () => readonly string[];
  readonly attemptTimeoutMs: number;
}

export class ClientCatalogue implements CatalogueSource {
  readonly #options: ClientCatalogueOptions;
  #last: { readonly catalogue: Catalogue; readonly from: string } | null = null;
  /** Concurrent calls share it. */
  #round: Promise<Catalogue | null> | null = null;
  #failure: unknown;

  constructor(options: ClientCatalogueOptions) {
    this.#options = options;
    // A cluster's shard count never changes, but a client may outlive its cluster, and then reach a rebuilt one.
    options.messenger.onPeer?.(({ peer }) => {
      if (peer === this.#last?.from) this.#last = null;
    });
  }

  get known(): Catalogue | null {
    return this.#options.messenger.onPeer === undefined ? null : (this.#last?.catalogue ?? null);
  }

  async get(deadline: Deadline): Promise<Catalogue> {
    for (;;) {
      this.#round ??= this.#askNodes().finally(() => (this.#round = null));
      const catalogue = await deadline.limit(this.#round, 'MANAGER_QUERY_TIMEOUT');
      if (catalogue !== null) return catalogue;
      await deadline.sleep(pauseMs);
      deadline.check('MANAGER_QUERY_TIMEOUT', this.#failure);
    }
  }

  /** Null: no node could confirm a catalogue now. */
  async #askNodes(): Promise<Catalogue | null> {
    const { attemptTimeoutMs: timeoutMs, messenger } = this.#options;
    const preferred = this.#last?.from;
    const nodes = this.#options.nodes().toSorted((a, b) => Number(b === preferred) - Number(a === preferred));
    this.#failure = undefined;
    for (const from of nodes) {
      const reply = await tryControl(messenger, from, controlMessages.catalogue, undefined, {
        timeoutMs,
        failFast: true,
      });
      if (reply.type === 'failed') this.#failure = reply.error;
      if (reply.type !== 'response' || reply.value === null) continue;
      this.#last = { catalogue: reply.value, from };
      return reply.value;
    }
    return null;
  }
}
