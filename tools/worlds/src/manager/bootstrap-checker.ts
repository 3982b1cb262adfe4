/** The invariants of bootstrap, checked against what really happened on every node. */
import type { World } from '@cluster/sim';

/** A Raft log with a single voter, which is all that the bootstrap protocol can tell apart. */
export interface ModelLog {
  readonly id: string;
  readonly holder: string;
  readonly writes: string[];
  term: number;
}

export const invariants = {
  oneLog: 'among nodes that have met, one log acknowledges writes',
  firstWrite: 'the first write waits while a peer has a log',
  oneBootstrap: 'no node helps to bootstrap a second cluster',
  oneLeader: 'a term has one leader',
  risingTerms: 'terms only rise',
  nothingLost: 'no log with data is discarded',
} as const;

export class BootstrapChecker {
  readonly #world: World;
  /** The logs that exist, and whether each is fenced. */
  readonly #logs = new Map<ModelLog, boolean>();
  /** Pairs of logs whose holders have exchanged reports, with the number of writes of each at that time. */
  readonly #meetings = new Map<string, ReadonlyMap<ModelLog, number>>();
  /** By node: the logs that it has helped to bootstrap or has followed. */
  readonly #known = new Map<string, Set<ModelLog>>();
  /** By node: the leader of each term that it was told of. */
  readonly #leaders = new Map<string, Map<number, string>>();

  constructor(world: World) {
    this.#world = world;
  }

  get logs(): readonly ModelLog[] {
    return [...this.#logs.keys()];
  }

  /** @param participants the proposer and the nodes that it believed to have promised; none for a node that starts alone. */
  created(log: ModelLog, participants: readonly string[]): void {
    for (const node of participants) {
      const other = this.logs.find((one) => this.#known.get(node)?.has(one) === true);
      if (other !== undefined)
        this.#world.fail(
          invariants.oneBootstrap,
          `${log.holder} bootstraps, although ${node} knows the log of ${other.holder}`,
        );
      const leaders = this.#leaders.get(node) ?? new Map<number, string>();
      const leader = leaders.get(log.term) ?? log.holder;
      if (leader !== log.holder)
        this.#world.fail(invariants.oneLeader, `${leader} and ${log.holder} lead term ${log.term}`);
      else if (log.term < Math.max(...leaders.keys()))
        this.#world.fail(
          invariants.risingTerms,
          `${log.holder} leads term ${log.term} after term ${Math.max(...leaders.keys())}`,
        );
      this.learned(node, log);
    }
    this.#logs.set(log, false);
  }

  learned(node: string, log: ModelLog): void {
    this.#known.set(node, (this.#known.get(node) ?? new Set()).add(log));
  }

  toldOfLeader(node: string, term: number, leader: string): void {
    this.#leaders.set(node, (this.#leaders.get(node) ?? new Map<number, string>()).set(term, leader));
  }

  discarded(log: ModelLog): void {
    if (log.writes.length > 0)
      this.#world.fail(invariants.nothingLost, `${log.holder} discards ${log.writes.length} writes`);
    this.#logs.delete(log);
  }

  wiped(node: string): void {
    for (const log of this.logs) if (log.holder === node) this.#logs.delete(log);
    this.#known.delete(node);
    this.#leaders.delete(node);
  }

  setFenced(log: ModelLog, isFenced: boolean): void {
    if (!this.#logs.has(log) || this.#logs.get(log) === isFenced) return;
    this.#logs.set(log, isFenced);
    // A fence is lifted when the winner is gone or fenced itself. The next meeting decides again.
    if (!isFenced) for (const [key, pair] of this.#meetings) if (pair.has(log)) this.#meetings.delete(key);
  }

  met(a: ModelLog, b: ModelLog): void {
    const key = [a.id, b.id].toSorted().join();
    if (!this.#meetings.has(key))
      this.#meetings.set(key, new Map([a, b].map((log) => [log, log.writes.length])));
  }

  /** @param rivals the live peers that the holder believes to have a log, if this is the first write into a provisional log. */
  written(log: ModelLog, rivals: readonly string[]): void {
    if (rivals.length > 0)
      this.#world.fail(invariants.firstWrite, `${log.holder} knows of ${rivals.join(', ')}`);
    for (const pair of this.#meetings.values())
      if (
        pair.has(log) &&
        [...pair].every(([one, before]) => this.#logs.get(one) === false && one.writes.length > before)
      )
        this.#world.fail(invariants.oneLog, [...pair.keys()].map(({ holder }) => holder).join(' and '));
  }
}
