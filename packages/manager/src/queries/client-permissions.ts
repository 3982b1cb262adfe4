/** Enforces the permissions in the setting `clients`. Each node checks the clients that are connected to it. */
import { type Clients, type ClientWish, type ClusterError, refusalFor, usualDatabase } from '@cluster/core';
import type { Database } from '@cluster/transactions';
import { mainParticipant } from '@cluster/transactions/database';
import type { PeerContext } from '../messaging/ports.ts';
import type { ClusterMessage, MessageOf } from '../messaging/messages.ts';
import { identityOf } from '../messaging/writer-wire.ts';
import { splitIdempotencyKey } from './idempotency-key.ts';

export class ClientGuard {
  readonly #clients: Clients | undefined;
  readonly #databaseNamed: (name: string) => Database | null;

  /** @param clients undefined: all clients may do everything. */
  constructor(clients: Clients | undefined, databaseNamed: (name: string) => Database | null) {
    this.#clients = clients;
    this.#databaseNamed = databaseNamed;
  }

  /**
   * The name of the database that a sender uses: `main`, or for a client the first one that `clients` allows.
   * @param identity as in a certificate: `client/app` or `node/a`.
   */
  databaseOf(identity: string): string {
    const [role, name = ''] = identity.split('/');
    return role === 'client' ? usualDatabase(this.#clients, name) : mainParticipant;
  }

  /** Null: the sender may do it. Nodes may do everything. */
  refusal({ role, from }: Pick<PeerContext, 'role' | 'from'>, wish: ClientWish): ClusterError | null {
    if (role === 'node') return null;
    return refusalFor(this.#clients, from.replace(/^client\//, ''), wish);
  }

  refusalOf(message: ClusterMessage, context: Pick<PeerContext, 'role' | 'from'>): ClusterError | null {
    if (message.kind === 'ReplicationLog') return this.refusal(context, { to: 'changes' });
    if (this.#clients === undefined || context.role === 'node' || message.kind !== 'Query') return null;
    return this.refusalOfQuery(context, this.#isRead(context, message) ? 'read' : 'write');
  }

  /** Checks a query to the database that the sender uses. */
  refusalOfQuery(context: Pick<PeerContext, 'role' | 'from'>, to: 'read' | 'write'): ClusterError | null {
    return this.refusal(context, {
      to,
      database: this.databaseOf(identityOf(context.role, context.from)),
    });
  }

  #isRead({ role, from }: Pick<PeerContext, 'role' | 'from'>, { sql, params }: MessageOf<'Query'>): boolean {
    try {
      return (
        this.#databaseNamed(this.databaseOf(identityOf(role, from)))?.classify(
          splitIdempotencyKey(sql).sql,
          params,
        ).readOnly === true
      );
    } catch {
      // The statement cannot be parsed, and its error says why.
      return true;
    }
  }
}
