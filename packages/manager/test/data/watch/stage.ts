// Whole nodes with a watched database in virtual time, and consumers that record what they get.
import type { WatchItem } from '@cluster/transactions';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';
import { WatchedDatabase } from './watched-database.ts';

export class Stage extends SimulatedCluster {
  readonly databases = new Map<string, WatchedDatabase>();

  override createDatabase = (name: string): WatchedDatabase => {
    const database = new WatchedDatabase();
    this.databases.set(name, database);
    return database;
  };

  override createShard = (): WatchedDatabase => new WatchedDatabase();

  /** Nodes whose names start with `n` are voters, and the others gateways. */
  static async start(names: readonly string[], config: ManagerConfigInput = {}): Promise<Stage> {
    const stage = new Stage(...names);
    const voters = names.filter((name) => name.startsWith('n'));
    await stage.startAll(names, { voters, clients: { web: { changes: true } }, ...config });
    await stage.untilReady(...names);
    await stage.world.settle(stage.at('n1').enableWatch({ tables: ['kv'] }));
    return stage;
  }

  get reads(): number {
    return [...this.databases.values()].reduce((sum, { reads }) => sum + reads, 0);
  }

  /** The voters, the leader first. */
  get ranked(): readonly [string, string, string] {
    const { leaderId, voters } = this.at('n1').leadership.status();
    return voters.toSorted((a, b) => Number(b === leaderId) - Number(a === leaderId)) as never;
  }

  async write(at: string, ...statements: readonly string[]): Promise<void> {
    for (const sql of statements) await this.world.settle(this.at(at).query(sql, { timeoutMs: 30_000 }));
  }

  /** A client that reaches only these nodes. */
  client(
    nodes: readonly string[],
    wrap: (messenger: MessengerComponent) => MessengerComponent = (messenger) => messenger,
  ): ReturnType<typeof simulatedClient> {
    return simulatedClient(this, 'web', nodes, wrap);
  }
}

export interface Consumer {
  /** Such as `reset` or `update a=2`. */
  readonly seen: string[];
  readonly cursors: string[];
  /** `done` or an error code; null while it runs. */
  end: string | null;
}

export function consume(items: AsyncIterable<WatchItem>): Consumer {
  const consumer: Consumer = { seen: [], cursors: [], end: null };
  const run = async (): Promise<void> => {
    for await (const { changes, cursor } of items) {
      for (const { after, op } of changes)
        consumer.seen.push(after ? `${op} ${String(after['key'])}=${String(after['value'])}` : op);
      consumer.cursors.push(cursor);
    }
  };
  run().then(
    () => (consumer.end = 'done'),
    ({ code }: { readonly code: string }) => (consumer.end = code),
  );
  return consumer;
}
