/**
 * The database of a client is `main`, or the first that `clients` allows it. Everything that others do with `main`, this client does with that: its
 * queries, its numbered writes and its results of any size.
 */
import { type Clients, usualDatabase } from '@cluster/core';
import { mainParticipant } from '@cluster/transactions/internal';
import type { LogComponent } from '../replication/ports.ts';
import type { PeerContext } from '../messaging/ports.ts';
import type { Services } from '../services.ts';
import type { ShardLogs, ShardReplica } from '../replication/shard-logs.ts';
import type { Deadline } from '../deadline.ts';
import type { ClusterMessageInput, MessageOf } from '../messaging/messages.ts';
import { identityOf } from '../messaging/writer-wire.ts';

export interface ClientDatabasesOptions {
  readonly clients: Clients | undefined;
  readonly services: () => Services;
  readonly shardLogs: () => ShardLogs;
}

export class ClientDatabases {
  readonly #options: ClientDatabasesOptions;

  constructor(options: ClientDatabasesOptions) {
    this.#options = options;
  }

  /** @param identity as in a certificate: `client/app` or `node/a`. */
  nameOf(identity: string): string {
    const [role, name = ''] = identity.split('/');
    return role === 'client' ? usualDatabase(this.#options.clients, name) : mainParticipant;
  }

  /** The replica of this node; null: that of `main`, whether or not there is one; undefined: this node has none. */
  replicaFor(identity: string): ShardReplica | null | undefined {
    const name = this.nameOf(identity);
    return name === mainParticipant ? null : this.#options.shardLogs().named(name);
  }

  async serve(message: MessageOf<'Query'>, context: PeerContext): Promise<ClusterMessageInput> {
    const services = this.#options.services();
    const sender = identityOf(context.role, context.from);
    const actor = context.role === 'node' ? (message.actor ?? sender) : sender;
    const replica = this.replicaFor(actor);
    if (replica === null) return services.queries.serve(message, context);
    if (replica === undefined) return services.passOn({ ...message, actor }, context, this.nameOf(actor));
    return services.queriesOf(replica).serve({ ...message, routed: true }, context);
  }

  /** Opens a writer in the log of its owner's database. */
  openWriter(owner: string, deadline: Deadline): Promise<number> {
    const replica = this.replicaFor(owner);
    return replica
      ? replica.proposer.openWriter(owner, deadline)
      : this.#options.services().openWriter(owner, deadline);
  }

  /** The log that the writes of a client go to. */
  logFor(identity: string): LogComponent | null {
    const replica = this.replicaFor(identity);
    return replica ? replica.log : this.#options.services().components.log;
  }
}
