/**
 * What the replicas of a Raft group knew of its leader. One node that knows none may only be cut off, so a claim about the group needs the
 * views of its voters.
 */
import type { RunLog } from '../run-log.ts';
import { type NodePeriod, type Period, subtract } from './incident.ts';

interface Replica {
  readonly node: string;
  readonly group: Group;
  readonly fromMs: number;
  lastMs: number;
  view: Readonly<Record<string, unknown>>;
  hasFailed: boolean;
  /** Since when it knows a leader. */
  sinceMs: number | undefined;
}

interface Group {
  /** The periods in which a running voter knew a leader. */
  readonly led: Period[];
  readonly traced: NodePeriod[];
  readonly configurations: { readonly atMs: number; readonly voters: readonly string[] }[];
  firstLeader?: { readonly atMs: number; readonly isFounder: boolean };
}

/** The traces of one collection begin and end within this time of each other. */
const slackMs = 2000;

export class Leaders {
  readonly #groups = new Map<string, Group>();

  /** @param stalls a stalled node keeps its view, whatever happens to the leader. */
  constructor(log: RunLog, stalls: readonly NodePeriod[]) {
    const replicas = new Map<string, Replica>();
    const loseLeader = (replica: Replica, toMs: number): void => {
      const { group, node, sinceMs } = replica;
      if (sinceMs === undefined) return;
      const stalled = stalls.filter((one) => one.node === node);
      group.led.push(...subtract({ fromMs: sinceMs, toMs }, stalled));
      replica.sinceMs = undefined;
    };
    const end = (replica: Replica, toMs: number): void => {
      loseLeader(replica, toMs);
      replica.group.traced.push({ node: replica.node, fromMs: replica.fromMs, toMs });
    };
    for (const [index, { node, core, input, view, machines }] of log.steps.entries()) {
      if (!core.startsWith('raft:')) continue;
      const [key, atMs, group] = [`${node}\n${core}`, log.timeAt(index), this.#groupOf(core)];
      let replica = replicas.get(key);
      if (replica === undefined || input.type === 'START') {
        if (replica !== undefined) end(replica, replica.lastMs);
        replica = { node, group, fromMs: atMs, lastMs: atMs, view: {}, hasFailed: false, sinceMs: undefined };
        replicas.set(key, replica);
      }
      replica.lastMs = atMs;
      replica.hasFailed ||= machines.some(({ machine, to }) => machine === 'raft.role' && to === 'failed');
      if (view !== undefined) replica.view = { ...replica.view, ...view };
      const { last, leader, term, voters } = replica.view;
      const known = Array.isArray(voters) ? voters.map(String) : [];
      if (view?.['voters'] !== undefined && known.length > 0)
        group.configurations.push({ atMs, voters: known });
      // A replica that has moved away is closed without a step.
      const isVoter = known.length === 0 || known.includes(node);
      if (typeof leader !== 'string' || !isVoter || replica.hasFailed) loseLeader(replica, atMs);
      else {
        replica.sinceMs ??= atMs;
        group.firstLeader ??= { atMs, isFounder: term === 1 || (leader === node && last === 1) };
      }
    }
    for (const replica of replicas.values()) end(replica, log.timeAt(log.lastOf.get(replica.node) ?? 0));
  }

  /** The parts of a period in which no trace shows a leader. @param core the Raft core of the group. */
  leaderless(core: string, period: Period): readonly Period[] {
    return subtract(period, this.#groupOf(core).led);
  }

  /** Empty if no trace has a replica of the group. */
  votersAt(core: string, ms: number): readonly string[] {
    const { configurations } = this.#groupOf(core);
    return (configurations.findLast(({ atMs }) => atMs <= ms) ?? configurations[0])?.voters ?? [];
  }

  /** The voters whose trace does not cover a period. */
  untraced(core: string, { fromMs, toMs }: Period): readonly string[] {
    const covering = this.#groupOf(core).traced.filter(
      (one) => one.fromMs <= fromMs + slackMs && one.toMs >= toMs - slackMs,
    );
    return this.votersAt(core, fromMs).filter((voter) => !covering.some(({ node }) => node === voter));
  }

  /** The first leader that the traces show, and whether it is the first that the group has had. */
  firstLeader(core: string): Group['firstLeader'] {
    return this.#groupOf(core).firstLeader;
  }

  #groupOf(core: string): Group {
    const group = this.#groups.get(core) ?? { led: [], traced: [], configurations: [] };
    this.#groups.set(core, group);
    return group;
  }
}
