// A placed cluster under a supervisor, in which the writes of the key `bad` end the process or never end.
import { PlacedCluster } from '../../placed-cluster.ts';

export class BadEntryCluster {
  readonly cluster: PlacedCluster;
  /** The node of each exit. */
  readonly exits: string[] = [];
  /** The nodes that have begun to apply a bad write. */
  readonly reached = new Set<string>();
  /** The entry of the latest one. */
  index = 0;
  /** The entries of all bad writes that a node has begun to apply. */
  readonly indexes = new Set<number>();
  effect: (name: string, index: number) => 'crash' | 'hang' | 'none' = () => 'crash';
  readonly #dying = new Set<string>();

  private constructor(cluster: PlacedCluster) {
    this.cluster = cluster;
    cluster.survives = (name, command, index) => {
      if (!command.includes('bad')) return true;
      this.reached.add(name);
      this.index = index;
      this.indexes.add(index);
      const effect = this.effect(name, index);
      if (effect === 'crash') this.#dying.add(name);
      return effect === 'none';
    };
  }

  static async started(nodes = 3): Promise<BadEntryCluster> {
    const shards = { count: 2, replicas: 3, replaceAfterMs: 5000 } as const;
    const cluster = await PlacedCluster.started(nodes, shards, { voters: { expect: 3 } });
    await cluster.queryShard('n1', 3, 'ADD a 1');
    return new BadEntryCluster(cluster);
  }

  send(group = 3, via = 'n1', timeoutMs = 2000): void {
    this.cluster
      .at(via)
      .query('ADD bad 1', { group, timeoutMs })
      .catch(() => undefined);
  }

  /** Lets time pass, and restarts each node that has died. */
  async supervise(ms: number): Promise<void> {
    const { world } = this.cluster;
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await world.pass(20))
      for (const name of this.#dying) {
        this.#dying.delete(name);
        this.exits.push(name);
        this.powerCycle(name);
      }
  }

  powerCycle(name: string): void {
    this.cluster.world.crash(name);
    this.cluster.world.restart(name);
    this.cluster
      .at(name)
      .start()
      .catch(() => undefined);
  }

  /** Commits bad writes as separate entries, before any replica gets past the first. */
  async sendInARow(count: number): Promise<void> {
    const { effect } = this;
    this.effect = () => 'hang';
    for (let at = 0; at < count; at++) {
      this.send(3, `n${1 + (at % 3)}`);
      await this.cluster.world.pass(100);
    }
    this.effect = effect;
  }

  /** The entry that the newest log line blames. */
  get blamed(): number {
    return Number([...this.cluster.warnings.join().matchAll(/applied entry (\d+) of/g)].at(-1)?.[1]);
  }
}
