import { Prng } from '@cluster/core';
import { expect } from 'vitest';
import { firstTargets } from '../../../src/replication/targets/spread.ts';
import type {
  ClusterView,
  Fault,
  Host,
  Move,
  ShardView,
} from '../../../src/topology/placement/planner/layout.ts';
import { type Plan, plan } from '../../../src/topology/placement/planner/plan.ts';

export const gibi = 2 ** 30;
export const host = (id: string, more: Partial<Host> = {}): Host => ({
  id,
  datacenter: '',
  rack: '',
  capacity: 1,
  isUp: true,
  isMember: true,
  mustLeave: false,
  freeBytes: Infinity,
  isFreeingSpace: false,
  refusal: null,
  reservation: null,
  ...more,
});
export const hostsOf = (ids: string, more?: Partial<Host>): Host[] =>
  ids.split('').map((id) => host(id, more));

/** Executes the plans. Moves end in random order, and the shards' leaders sometimes lose their targets. */
export class Model {
  hosts: Host[];
  readonly replicas: number;
  readonly voters: Map<number, readonly string[]>;
  readonly faults = new Map<string, Fault>();
  readonly done: Move[] = [];
  /** By group. Other shards have a gibibyte. */
  readonly sizes = new Map<number, number>();
  /** The groups whose size the planner has not learnt. */
  readonly unknown = new Set<number>();
  /** By host. Other hosts have their `freeBytes`. */
  readonly disks = new Map<string, number>();
  balanceBy: ClusterView['balanceBy'] = 'count';
  isInMaintenance = false;
  losesTargets = false;
  prng = Prng.fromSeed(1);
  #inFlight = new Map<number, Move>();

  constructor(hosts: Host[], count: number, replicas = 3) {
    this.hosts = hosts;
    this.replicas = replicas;
    this.voters = new Map(
      firstTargets(
        hosts,
        Array.from({ length: count }, (_, at) => 3 + at),
        replicas,
      ),
    );
  }

  get loads(): number[] {
    return this.hosts.map(({ id }) => [...this.voters.values()].filter((ids) => ids.includes(id)).length);
  }

  get usedBytes(): number[] {
    return this.hosts.map(({ id }) =>
      [...this.voters].reduce((sum, [group, ids]) => sum + (ids.includes(id) ? this.bytesOf(group) : 0), 0),
    );
  }

  bytesOf(group: number): number {
    return this.sizes.get(group) ?? gibi;
  }

  get problems(): string[] {
    return [...new Set(Array.from(this.plan().waits.values(), ({ problem }) => problem))];
  }

  change(id: string, more: Partial<Host>): void {
    this.hosts = this.hosts.map((one) => (one.id === id ? { ...one, ...more } : one));
  }

  fail(id: string, severity: Fault['severity']): void {
    this.change(id, { isUp: false, refusal: `${id} does not respond` });
    this.faults.set(id, { severity, reason: `${id} does not respond` });
  }

  plan(more: Partial<ShardView> = {}): Plan {
    const shards = Array.from(this.voters, ([group, voters]): ShardView => {
      const move = this.#inFlight.get(group);
      const learners = move?.voters.filter((id) => !voters.includes(id)) ?? [];
      const known = this.losesTargets && this.prng.chance(0.1) ? undefined : move;
      const up = voters.filter((id) => !this.faults.has(id));
      return {
        group,
        voters,
        learners,
        leaderId: 2 * up.length > voters.length ? (up[group % up.length] ?? null) : null,
        target: known?.voters ?? null,
        previous: known ?? null,
        bytes: this.bytesOf(group),
        steadyBytes: this.unknown.has(group) ? null : this.bytesOf(group),
        faults: new Map([...this.faults].filter(([id]) => voters.includes(id) || learners.includes(id))),
        refusals: new Map(),
        ...more,
      };
    });
    const used = this.disks.size > 0 ? this.usedBytes : [];
    return plan({
      shards,
      balanceBy: this.balanceBy,
      hosts: this.hosts.map((one, at) => {
        const disk = this.disks.get(one.id);
        return disk === undefined ? one : { ...one, freeBytes: disk - (used[at] ?? 0) };
      }),
      replicas: this.replicas,
      isInMaintenance: this.isInMaintenance,
    });
  }

  begin(): Move[] {
    this.#inFlight = this.plan().moves;
    return [...this.#inFlight.values()];
  }

  settle(): this {
    for (let moves; (moves = this.begin()).length > 0;) {
      expectWithinLimits(this, moves);
      for (const move of moves.filter(() => this.prng.chance(0.6))) {
        this.voters.set(move.group, move.voters);
        this.#inFlight.delete(move.group);
        this.done.push(move);
      }
    }
    return this;
  }
}

function expectWithinLimits({ done, replicas, voters }: Model, moves: readonly Move[]): void {
  const receivers = moves.flatMap(({ to }) => to ?? []).toSorted();
  expect(receivers.filter((id, at) => id === receivers[at + 2])).toEqual([]);
  expect(done.length).toBeLessThanOrEqual(3 * replicas * voters.size);
}
