/**
 * Changes the members of a group during faults: the current leader adds, demotes and removes nodes, one or several at a time, and
 * adds them again. Some changes overlap, and some request the existing configuration.
 */
import { Prng } from '@cluster/core';
import type { MemberChange } from '@cluster/raft';
import type { MemberKind, RaftReplica, Transition } from '@cluster/raft/internal';
import type { World } from '@cluster/sim';

const everyMs = 350;
const againMs = 50;
/** How many of the changes overlap with another. */
const overlapRate = 0.2;
const kinds: readonly MemberKind[] = ['voter', 'voter', 'staged', 'learner', 'removed'];
const transitions: readonly Transition[] = ['auto', 'auto', 'auto', 'joint', 'explicit', 'leave'];

export class Churn {
  readonly #world: World;
  readonly #nodes: readonly string[];
  readonly #replicas: ReadonlyMap<string, RaftReplica>;
  readonly #leader: () => RaftReplica | undefined;
  readonly #lost: () => readonly string[];
  readonly #asked: (changes: readonly MemberChange[]) => readonly MemberChange[];
  readonly #repeats: Prng;
  #askedMs = 0;

  /**
   * @param lost the nodes that have lost their storage and are not back yet.
   * @param asked what a replica gets when it is asked for these changes. A planted bug alters them.
   */
  constructor(
    world: World,
    nodes: readonly string[],
    replicas: ReadonlyMap<string, RaftReplica>,
    leader: () => RaftReplica | undefined,
    lost: () => readonly string[],
    asked: (changes: readonly MemberChange[]) => readonly MemberChange[] = (changes) => changes,
  ) {
    this.#world = world;
    this.#nodes = nodes;
    this.#replicas = replicas;
    this.#leader = leader;
    this.#lost = lost;
    this.#asked = asked;
    this.#repeats = Prng.fromSeed(world.seed, 'repeated changes');
  }

  begin(untilMs: number): void {
    const world = this.#world;
    world.after(world.prng.exponential(everyMs), () => {
      if (world.nowMs > untilMs) return;
      this.#change();
      if (this.#repeats.chance(overlapRate)) this.#change();
      // Not in the same turn, in which it would be rejected because of the change in progress.
      world.after(this.#repeats.exponential(everyMs), () => this.#repeat());
      this.begin(untilMs);
    });
  }

  #change(): void {
    const world = this.#world;
    const { prng } = world;
    const transition = prng.pick(transitions) ?? 'auto';
    const count = prng.between(1, 3);
    const changes = Array.from({ length: count }, () => ({
      nodeId: prng.pick(this.#nodes) ?? '',
      becomes: prng.pick(kinds) ?? 'voter',
    }));
    const leader = this.#leader();
    const replica = leader !== undefined && this.#isBearable(leader, changes) ? leader : undefined;
    replica?.changeMembers(
      transition === 'leave' ? [] : changes,
      (outcome) => {
        if (!outcome.ok) world.counters.add('changesRefused');
        else if (replica.core.configuration.learners.length > 0) world.counters.add('learners');
      },
      { transition },
    );
  }

  /** Adds an existing member again, as a script that runs at each deployment does. It must be idempotent. */
  #repeat(): void {
    const leader = this.#leader();
    if (leader === undefined) return;
    const { core } = leader;
    const before = core.configuration;
    const nodeId = this.#repeats.pick([...before.voters, ...before.staging]) ?? '';
    // A voter that has lost its storage does give up its vote.
    if (core.readmitting.includes(nodeId)) return;
    leader.changeMembers(this.#asked([{ nodeId, becomes: 'staged' }]), ({ ok }) => {
      if (ok) this.#world.counters.add('changesRepeated');
    });
    // A configuration takes effect as soon as it is in the log.
    const [was, is] = [before, core.configuration].map((configuration) => JSON.stringify(configuration));
    if (was !== is) this.#world.fail('a repeated change alters nothing', `${was} became ${is}`);
  }

  /**
   * Whether voters that have lost their storage are a minority after a change: without a majority, they could never be
   * added again. A node that is down also counts, although it becomes a voter only now, because its leader cannot know
   * yet whether it has lost its storage.
   */
  #isBearable({ core }: RaftReplica, changes: readonly MemberChange[]): boolean {
    const lost = this.#lost();
    if (lost.length === 0) return true;
    const after = new Set(core.configuration.voters);
    for (const { nodeId, becomes } of changes) {
      if (becomes === 'voter') after.add(nodeId);
      else if (becomes !== 'staged') after.delete(nodeId);
    }
    return lost.filter((node) => after.has(node)).length * 2 < after.size;
  }

  /**
   * Whether removed nodes have stopped asking the current members for votes, even if they were not told of their
   * removal. An exception is a node that was cut off while all members that it knows were replaced. It asks only those,
   * so it disturbs no member, and no member can tell it of its removal.
   */
  get outsidersRest(): boolean {
    // Without random numbers: a check must not change the course of the run.
    const cores = [...this.#replicas.values()].map(({ core }) => core);
    const [leader] = cores
      .filter(({ role }) => role === 'leader')
      .toSorted((a, b) => b.currentTerm - a.currentTerm);
    if (leader === undefined || leader.configurationIndex > leader.commitIndex) return false;
    const { voters, outgoing, learners } = leader.configuration;
    const members = new Set([...voters, ...outgoing, ...learners]);
    const asksMembers = ({ configuration: { voters: known, outgoing: before } }: typeof leader): boolean =>
      [...known, ...before].some((id) => members.has(id));
    // A node without a log that learns of one only introduces itself, and does not ask for votes.
    const onlyGreets = ({ role, log }: typeof leader): boolean => role === 'follower' && log.lastIndex === 0;
    // A node that has only uncommitted entries with another log ID cannot trust a report of its removal.
    const hasOtherLog = ({ logNumber, storages }: typeof leader): boolean =>
      logNumber === 0 && storages !== null && storages.log !== leader.storages?.log;
    return [...this.#replicas].every(
      ([node, { core }]) =>
        members.has(node) ||
        core.role === 'learner' ||
        onlyGreets(core) ||
        hasOtherLog(core) ||
        !asksMembers(core),
    );
  }

  /** When all nodes are voters again, none may still act as if it had been removed. */
  checkSilenced(): void {
    for (const [node, { core }] of this.#replicas)
      if (core.isLeftOut || core.role === 'learner')
        this.#world.fail('every voter may stand', `${node} is a ${core.role}, left out: ${core.isLeftOut}`);
  }

  /** Lets the leader make all nodes voters again. @returns whether they are, and the configuration is committed. */
  restores(): boolean {
    const replica = this.#leader();
    if (replica === undefined) return false;
    const { configuration, configurationIndex, commitIndex, currentTerm, log } = replica.core;
    // A deposed leader may not know yet that the members have changed.
    if (
      [...this.#replicas.values()].some(
        ({ core }) => core.currentTerm > currentTerm && core.role === 'leader',
      )
    )
      return false;
    // Before that, another node may become the leader, whose log has a change that this leader does not know.
    if (log.termAt(commitIndex) !== currentTerm) return false;
    const { voters, outgoing } = configuration;
    const isWhole = voters.length === this.#nodes.length && outgoing.length === 0;
    if (isWhole && configurationIndex <= commitIndex) return true;
    if (this.#world.nowMs < this.#askedMs + againMs) return false;
    this.#askedMs = this.#world.nowMs;
    const missing = this.#nodes.filter((node) => !voters.includes(node));
    const changes = missing.map((nodeId) => ({ nodeId, becomes: 'voter' as const }));
    const transition = outgoing.length > 0 ? 'leave' : 'auto';
    replica.changeMembers(transition === 'leave' ? [] : changes, () => undefined, { transition });
    return false;
  }
}
