/** Enforces the permissions in the setting `clients`. Each node checks the clients that are connected to it. */
import type { Clients, ClusterError } from '@cluster/core';
import { type ClientWish, refusalFor, usualDatabase } from '@cluster/core/support';
import type { Database } from '@cluster/transactions';
import { mainParticipant } from '@cluster/transactions/database';
import type { PeerContext } from '../../network/messaging/ports.ts';
import type { ClusterMessage, MessageOf } from '../../network/messaging/messages.ts';
import { identityOf } from '../../network/messaging/writer-wire.ts';
import { isWrite } from './statement.ts';

type Sender = Pick<PeerContext, 'role' | 'from'>;

export class ClientGuard {
  readonly #clients: Clients | undefined;
  readonly #databaseNamed: (name: string) => Database | null;

  /** @param clients undefined: all clients may do everything. */
  constructor(clients: Clients | undefined, databaseNamed: (name: string) => Database | null) {
    this.#clients = clients;
    this.#databaseNamed = databaseNamed;
  }

  /**
   * The name of a sender's default database: `main`, or for a client the first one that `clients` allows.
   * @param identity as in a certificate: `client/app` or `node/a`.
   */
  databaseOf(identity: string): string {
    if (this.#clients === undefined) return mainParticipant;
    const [role, name = ''] = identity.split('/');
    return role === 'client' ? usualDatabase(this.#clients, name) : mainParticipant;
  }

  /** Null: the sender may do it. Nodes may do everything. */
  refusal({ role, from }: Sender, wish: ClientWish): ClusterError | null {
    if (role === 'node') return null;
    return refusalFor(this.#clients, from.replace(/^client\//, ''), wish);
  }

  refusalOf(message: ClusterMessage, context: Sender): ClusterError | null {
    if (message.kind === 'ReplicationLog') return this.refusal(context, { to: 'changes' });
    return message.kind === 'Query' ? this.refusalOfStatement(context, message) : null;
  }

  /** Checks a read or a write, whichever the statement is. @param database default: that of the sender. */
  refusalOfStatement(context: Sender, message: MessageOf<'Query'>, database?: string): ClusterError | null {
    if (this.#clients === undefined || context.role === 'node') return null;
    const name = database ?? this.databaseOf(identityOf(context.role, context.from));
    const named = this.#databaseNamed(name);
    const to = named === null || isWrite(named, message.sql, message.params) ? 'write' : 'read';
    return this.refusal(context, { to, database: name });
  }

  /** @param database default: that of the sender. */
  refusalOfRead(
    context: Sender,
    database = this.databaseOf(identityOf(context.role, context.from)),
  ): ClusterError | null {
    return this.refusal(context, { to: 'read', database });
  }
}
