// A simulated cluster with counted shards, whose databases are stored on the simulated disks.
import type { ManagerConfigInput } from '../src/generated/options.ts';
import type { CountedShards } from '../src/replication/databases.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { StoredKvDatabase } from './stored-kv-database.ts';

type Shards = Omit<CountedShards, 'open'>;

export class PlacedCluster extends SimulatedCluster {
  /** The setting of each node that starts from now on. */
  shards: Shards;
  /** See `StoredKvDatabase.survives`. */
  survives = (_name: string, _command: string, _index: number): boolean => true;
  /** See `StoredKvDatabase.opens`. */
  opens = (_name: string, _group: number): boolean => true;
  readonly #databases = new Map<string, StoredKvDatabase>();

  /** Declares the machines `n1` to `n9`. */
  constructor(shards: Shards) {
    super(...Array.from({ length: 9 }, (_, at) => `n${at + 1}`));
    this.shards = shards;
    this.createOptions = (name) => ({
      database: this.#open(name, 0, 'main'),
      shards: { ...this.shards, open: ({ dir, group }) => this.#open(name, group, dir) },
    });
  }

  /** Starts the first machines, by default all as voters, and waits until every shard serves reads. */
  static async started(
    nodes: number,
    shards: Shards,
    config: ManagerConfigInput = {},
  ): Promise<PlacedCluster> {
    const cluster = new PlacedCluster(shards);
    const names = cluster.world.nodes.slice(0, nodes);
    await cluster.startAll(names, { voters: { expect: nodes }, ...config });
    await cluster.untilReady(...names);
    for (const group of cluster.groups)
      await cluster.until(`group ${group} serves reads`, async () => {
        const [host = 'n1'] = cluster.hostsOf(group);
        return (await cluster.queryShard(host, group, 'COUNT')) === 0;
      });
    return cluster;
  }

  get groups(): number[] {
    return Array.from({ length: this.shards.count }, (_, at) => 3 + at);
  }

  /** The machines whose disks have the database of a shard, whether or not they run. */
  hostsOf(group: number): string[] {
    return this.world.nodes.filter((name) => this.world.diskOf(name).names.get(`shard-${group}/state`));
  }

  /** The latest database that a node has created for a group. */
  databaseOf(name: string, group: number): StoredKvDatabase {
    return this.#databases.get(`${name}/${group}`) as StoredKvDatabase;
  }

  /** The first value of the result, or the error code. */
  queryShard(name: string, group: number, sql: string, timeoutMs = 20_000): Promise<unknown> {
    const result = this.at(name).query(sql, { group, timeoutMs, consistency: 'linearizable' });
    return this.world.settle(
      result.then(
        ({ rows }) => rows[0]?.[0],
        ({ code }: { readonly code: string }) => code,
      ),
    );
  }

  #open(name: string, group: number, dir: string): StoredKvDatabase {
    const database = new StoredKvDatabase(this.world.diskOf(name), dir);
    database.survives = (command, index) => this.survives(name, command, index);
    database.opens = () => this.opens(name, group);
    this.#databases.set(`${name}/${group}`, database);
    return database;
  }
}
