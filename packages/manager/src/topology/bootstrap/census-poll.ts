/** Polls the members while this node is a candidate for starting over, and responds to the polls of others: see `start-over.ts`. */
import type { TimerHandle } from '@cluster/core';
import type { NodeContext } from '../../base/context.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { MemberUsage } from '../../network/messaging/control-schemas.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { Replicas } from '../../replication/replicas.ts';
import type { BootstrapEngine } from './bootstrap-engine.ts';
import { logIdOf } from './precedence.ts';
import { knownMembers } from './start-over.ts';
import { holdsLog, type Peer } from './survey.ts';

export interface CensusPollOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly replicas: Replicas;
  readonly engine: BootstrapEngine;
  /** Whether this node has seen any use of its cluster. */
  readonly isUsed: () => boolean;
}

/** Longer than an election, so that an ordinary leader change causes no requests. */
const pauseMinMs = 2000;
const pauseMaxMs = 10_000;
const requestOptions = { timeoutMs: 2000, failFast: true } as const;

export class CensusPoll {
  readonly #options: CensusPollOptions;
  /** Set from the start of the polling until its end, also while requests are in flight. */
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: CensusPollOptions) {
    this.#options = options;
    handleControl(options.messenger, controlMessages.memberUsage, ({ members }, { from }) =>
      this.#usage([from, ...members]),
    );
    handleControl(options.messenger, controlMessages.startOver, ({ logId }) => {
      const own = this.#usage([]);
      if (own.logId === null || own.logId === logId) options.engine.startOverAnnounced(own);
    });
  }

  /** Tells the members that this node has decided to start over. One that misses it polls by itself, if it has the log. */
  announce(): void {
    const { engine, messenger } = this.#options;
    const request = { logId: engine.situation.log?.id ?? '' };
    for (const id of this.#knownMembers())
      void tryControl(messenger, id, controlMessages.startOver, request, requestOptions);
  }

  /** Call it when the members or the local log may have changed. */
  refresh(): void {
    if (this.#timer === null) this.#schedule(pauseMinMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(pauseMs: number): void {
    const { clock } = this.#options.context;
    this.#timer = this.#isCandidate() ? clock.setTimer(pauseMs, () => void this.#poll(pauseMs)) : null;
  }

  async #poll(pauseMs: number): Promise<void> {
    const { context, engine, messenger } = this.#options;
    const members = this.#knownMembers();
    const responses = new Map<string, MemberUsage>();
    const ask = async (id: string): Promise<unknown> =>
      responses.set(
        id,
        orThrow(await tryControl(messenger, id, controlMessages.memberUsage, { members }, requestOptions)),
      );
    if (this.#isCandidate()) await Promise.allSettled(members.map(ask));
    if (this.#isCandidate() && members.every((id) => responses.has(id)))
      engine.membersPolled({
        nodeId: context.nodeId,
        voterSets: this.#voterSets(),
        members: Object.fromEntries(responses.set(context.nodeId, this.#usage(members))),
      });
    this.#schedule(Math.min(1.5 * pauseMs, pauseMaxMs));
  }

  /** Whether this member has no leader, and neither it nor gossip speaks against starting over. */
  #isCandidate(): boolean {
    const { engine, isUsed } = this.#options;
    if (this.#isStopped || !this.#mayStartOver || !this.#lacksLeader()) return false;
    return !engine.situation.peers.some(({ state }) => state === 'dead') && !isUsed();
  }

  #lacksLeader(): boolean {
    const { engine, replicas } = this.#options;
    const { log, peers } = engine.situation;
    if (log === null || log.id === null || log.standing === 'none') return false;
    // A replica without a vote has no election timeout, so it names its last leader forever.
    const { leaderId } = replicas.openLog?.status() ?? {};
    const hasLostLog = (peer: Peer): boolean =>
      !holdsLog(peer) || peer.claim === null || logIdOf(peer.claim) !== log.id;
    return !log.hasLeader || peers.some((peer) => peer.id === leaderId && hasLostLog(peer));
  }

  get #mayStartOver(): boolean {
    const { bootstrap, dataDir } = this.#options.context.config;
    return dataDir === undefined && bootstrap !== 'never';
  }

  #voterSets(): readonly (readonly string[])[] {
    const { voters = [], outgoing = [] } = this.#options.replicas.openLog?.status() ?? {};
    return [voters, outgoing].filter(({ length }) => length > 0);
  }

  #knownMembers(): readonly string[] {
    const { context, engine } = this.#options;
    return knownMembers(engine.situation.peers, this.#voterSets().flat()).filter(
      (id) => id !== context.nodeId,
    );
  }

  #usage(asked: readonly string[]): MemberUsage {
    const { engine, isUsed, replicas } = this.#options;
    engine.refresh();
    const { log, peers } = engine.situation;
    const { admission, role } = replicas.openLog?.status() ?? {};
    const askedIds = new Set(asked);
    return {
      mayStartOver: this.#mayStartOver,
      isUsed: isUsed(),
      knowsOthers: knownMembers(peers).some((id) => !askedIds.has(id)),
      logId: log?.id ?? null,
      isLeader: role === 'leader' && log?.hasLeader === true,
      canVote: log?.standing === 'voter' && admission !== 'waiting',
    };
  }
}
