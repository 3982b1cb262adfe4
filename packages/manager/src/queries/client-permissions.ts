/** Refuses what a client may not do by the setting `clients`. Each node judges the clients that are connected to it. */
import { type Clients, type ClientWish, type ClusterError, refusalFor } from '@cluster/core';
import type { Database } from '@cluster/transactions';
import type { PeerContext } from '../messaging/ports.ts';
import { managerError } from '../errors.ts';
import type { ClusterMessage, MessageOf } from '../messaging/messages.ts';
import { identityOf } from '../messaging/writer-wire.ts';
import type { ClientDatabases } from './client-databases.ts';

/** The refusal of another node, as this process throws it; undefined for any other error. */
export function remoteMissingRight(error: unknown): ClusterError | undefined {
  const { remoteCode: code, remoteMessage = '' } = error as { remoteCode?: unknown; remoteMessage?: string };
  return code === 'MANAGER_RIGHT_MISSING' ? managerError(code, remoteMessage, { cause: error }) : undefined;
}

export class ClientGuard {
  readonly #clients: Clients | undefined;
  readonly #databases: Pick<ClientDatabases, 'nameOf'>;
  readonly #databaseOf: (identity: string) => Database | null;

  /** @param clients undefined: all clients may do everything. */
  constructor(
    clients: Clients | undefined,
    databases: Pick<ClientDatabases, 'nameOf'>,
    databaseOf: (identity: string) => Database | null,
  ) {
    this.#clients = clients;
    this.#databases = databases;
    this.#databaseOf = databaseOf;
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

  /** Judges a query to the database that the sender uses. */
  refusalOfQuery(context: Pick<PeerContext, 'role' | 'from'>, to: 'read' | 'write'): ClusterError | null {
    return this.refusal(context, {
      to,
      database: this.#databases.nameOf(identityOf(context.role, context.from)),
    });
  }

  #isRead({ role, from }: Pick<PeerContext, 'role' | 'from'>, { sql, params }: MessageOf<'Query'>): boolean {
    try {
      return this.#databaseOf(identityOf(role, from))?.classify(sql, params).readOnly === true;
    } catch {
      // It cannot be understood, and its error says why.
      return true;
    }
  }
}
