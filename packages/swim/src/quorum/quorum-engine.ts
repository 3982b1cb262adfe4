/** Runs the quorum core with its ports, as a callback API. It runs in the simulator as in production. */
import { ClusterError, type Done, Driver, type Logger } from '@cluster/core';
import { callUser, describeError, guardedLogger } from '@cluster/core/support';
import { parseSwimConfig } from '../config.ts';
import { detectionBoundMs } from '../core/detection-bound.ts';
import { callPort } from '../engine/guarded-ports.ts';
import { Listeners } from '../engine/listeners.ts';
import type { MemberHappening } from '../member.ts';
import { type QuorumConfig, ruleOf } from './config.ts';
import type { LeaseAnswer } from './lease-ledger.ts';
import { decodeQuorumMessage, encodeQuorumMessage, type QuorumMessage } from './messages.ts';
import { type PartitionMode, type Permission, permits } from './modes.ts';
import { QuorumCore } from './quorum-core.ts';
import { quorumMetrics } from './quorum-metrics.ts';
import type { QuorumEffect, QuorumInput } from './quorum-effects.ts';
import type { PartitionHappening, QuorumPorts } from './quorum-ports.ts';
import { changeInvalid, type Roster, type RosterChange } from './roster.ts';
import { changeObjection, evidenceOf, staticMembersMax } from './strategy.ts';

type Report = Extract<QuorumEffect, { type: 'report' }>;

/** Decides whether this node may act for the cluster. */
export class QuorumEngine {
  readonly #config: QuorumConfig;
  readonly #ports: QuorumPorts;
  readonly #logger: Logger;
  readonly #core: QuorumCore;
  readonly #driver: Driver<QuorumInput, QuorumEffect>;
  readonly #listeners: Listeners<PartitionHappening>;
  readonly #subscriptions: (() => void)[] = [];
  readonly #metrics: ReturnType<typeof quorumMetrics>;
  #encoded: { readonly message: QuorumMessage; readonly bytes: Uint8Array } | null = null;
  /** The last `QuorumRegained`, until a `QuorumLost` has followed it. */
  #regained: Report | null = null;
  #phase: 'new' | 'running' | 'stopped' = 'new';

  /** @throws ClusterError `SWIM_QUORUM_PORT_MISSING`. */
  constructor(config: QuorumConfig, ports: QuorumPorts) {
    const evidence = evidenceOf(config.strategy);
    const needed = {
      grants: ['roster', 'channel'],
      lease: ['roster', 'lease', 'membership'],
      view: ['membership'],
    } as const;
    for (const port of needed[evidence])
      if (ports[port] === undefined) throw portMissing(config.strategy, port);
    this.#config = config;
    this.#ports = ports;
    this.#logger = guardedLogger(ports.logger);
    this.#listeners = new Listeners(this.#logger);
    this.#metrics = quorumMetrics(ports.metrics);
    this.#core = new QuorumCore(config);
    this.#driver = new Driver({
      node: config.name,
      name: 'quorum',
      completions: { PROPOSAL_SETTLED: ['proposeRoster'], LEASE_ANSWERED: ['takeLease'] },
      core: this.#core,
      clock: ports.clock,
      execute: (effect) => this.#execute(effect),
      onBug: (error) => this.#failOnBug(error),
      tracer: ports.tracer,
      view: () => this.#core.view,
    });
  }

  start(): void {
    if (this.#phase !== 'new') return;
    this.#phase = 'running';
    const { roster, membership, channel, boot } = this.#ports;
    channel?.onMessage((from, bytes) => this.#receive(from, bytes));
    const counts = evidenceOf(this.#config.strategy) !== 'view';
    if (roster !== undefined && counts) {
      this.#subscriptions.push(roster.onChange((next) => this.#setRoster(next)));
      this.#setRoster(roster.current());
    }
    if (membership !== undefined) {
      this.#subscriptions.push(membership.onEvent((event?: MemberHappening) => this.#updateView(event)));
      this.#updateView();
    }
    this.#dispatch({ type: 'START', boot });
  }

  /** Stops permanently: this node no longer holds quorum, and emits `QuorumLost` if it did. Idempotent. */
  stop(): void {
    this.#phase = 'stopped';
    this.#driver.stop();
    for (const end of this.#subscriptions.splice(0)) end();
    if (this.#regained !== null)
      this.#report({ ...this.#regained, event: 'QuorumLost', missing: this.missing });
  }

  /** Rejoins after `standDown`, under a new boot ID. @param boot different from every earlier boot id of this node. */
  rejoin(boot: string): void {
    this.#dispatch({ type: 'REJOIN', boot });
  }

  /** Whether this node may act for the cluster at this moment. Check it before every action, because it expires by the clock. */
  get holdsQuorum(): boolean {
    return this.#phase === 'running' && this.#core.holdsQuorum(this.#ports.clock.nowMs());
  }

  /** Whether this operation on data of this mode is allowed here at this moment. */
  permits(mode: PartitionMode, operation: 'read' | 'write', staleMaxMs?: number): Permission {
    const { holdsQuorum } = this;
    const withoutQuorumMs = holdsQuorum ? 0 : this.#core.withoutQuorumMs(this.#ports.clock.nowMs());
    return permits(mode, operation, { holdsQuorum, withoutQuorumMs }, staleMaxMs);
  }

  /**
   * `joining`, `rostered.entering`, `.allReachable`, `.suspected.stabilizing`, `.suspected.flapping`, `.deciding`, `.deferring`, `.acquiringLease`, `.surviving`
   * or `downed`.
   */
  get partition(): string {
    return this.#core.partition;
  }

  get roster(): Roster {
    return this.#core.roster;
  }

  /** Members of the roster that are not on our side. */
  get missing(): readonly string[] {
    return this.#core.missing;
  }

  /** Process instances (`name/boot`) whose ownership has been taken over. */
  get taken(): readonly string[] {
    return this.#core.taken;
  }

  get boot(): string {
    return this.#core.boot;
  }

  /** Fencing epoch. Send it with every action for the cluster: a receiver that has seen a higher one refuses. */
  get epoch(): number {
    return this.#core.epoch;
  }

  /** Proposes a change of the roster by one member. Only a node that holds quorum can do so. */
  proposeRoster(change: RosterChange, done: Done<Roster>): void {
    const { roster } = this.#ports;
    const error = this.#objection(change);
    if (error !== null || roster?.propose === undefined)
      return done({ ok: false, error: error ?? changeInvalid(change, 'it is fixed') });
    callPort('roster', (own) => roster.propose?.(change, this.#core.roster.epoch, own), done);
  }

  /** @returns a function that unsubscribes. */
  onEvent(listener: (event: PartitionHappening) => void): () => void {
    return this.#listeners.add(listener);
  }

  #objection(change: RosterChange): ClusterError | null {
    const { rosterFloor, rosterMax } = this.#config;
    const { length } = this.#core.roster.members;
    if (!this.holdsQuorum) return noQuorum();
    const why = changeObjection(ruleOf(this.#config), length, change.type);
    if (why !== null) return changeInvalid(change, why);
    if (change.type === 'add' && length >= rosterMax)
      return changeInvalid(change, `rosterMax is ${rosterMax}`);
    if (change.type === 'remove' && length <= rosterFloor)
      return changeInvalid(change, `rosterFloor is ${rosterFloor}`);
    return null;
  }

  #setRoster(roster: Roster): void {
    const { strategy, staticQuorum = 1, rosterMax } = this.#config;
    const { length } = roster.members;
    if (strategy === 'static-quorum' && length > staticMembersMax(staticQuorum))
      this.#logger.log(
        'error',
        `static-quorum ${staticQuorum} allows ${staticMembersMax(staticQuorum)} members, and the roster has ${length}: no node holds quorum`,
      );
    if (length > rosterMax)
      this.#logger.log(
        'error',
        `roster of ${length} members exceeds rosterMax (${rosterMax}): no node holds quorum`,
      );
    this.#dispatch({ type: 'ROSTER', roster });
    this.#metrics.roster(this.#core.roster);
  }

  #updateView(event?: MemberHappening): void {
    const members = this.#ports.membership?.members() ?? [];
    const known = members.filter(({ state }) => state !== 'Left');
    // A suspect may still refute, so it counts as alive until SWIM declares it dead.
    const alive = known.filter(({ state }) => state !== 'Dead');
    const names = (list: typeof members): string[] => list.map(({ name }) => name);
    const view = { type: 'VIEW', known: names(known), alive: names(alive) } as const;
    if (evidenceOf(this.#config.strategy) !== 'view') return this.#dispatch(view);
    const size = this.#core.countedWith(view);
    const detectionMs =
      this.#ports.membership?.detectionBoundMs?.(size) ??
      detectionBoundMs(parseSwimConfig({ name: this.#config.name }), size);
    const left = names(members.filter(({ state }) => state === 'Left'));
    // After `forget()`, only the event shows that the member was removed on purpose.
    if (event?.type === 'Left') left.push(event.member?.name);
    this.#dispatch({ ...view, left, detectionMs });
  }

  #receive(from: string, bytes: Uint8Array): void {
    const message = decodeQuorumMessage(bytes);
    if (message === null) this.#metrics.rejected.add();
    else this.#dispatch({ type: 'MESSAGE', from, message });
  }

  #dispatch(input: QuorumInput): void {
    if (this.#phase === 'running') this.#driver.dispatch(input);
  }

  #execute(effect: QuorumEffect): void {
    const { channel, roster, owner } = this.#ports;
    switch (effect.type) {
      case 'send':
        return callUser(this.#logger, 'quorum channel', () =>
          channel?.send(effect.to, this.#encode(effect.message)),
        );
      case 'takeLease':
        return this.#takeLease(effect);
      case 'proposeRoster':
        if (roster?.propose === undefined) return;
        return callPort<Roster>(
          'roster',
          (done) => roster.propose?.(effect.change, effect.epoch, done),
          () => this.#dispatch({ type: 'PROPOSAL_SETTLED' }),
        );
      case 'report':
        return this.#report(effect);
      case 'standDown':
        this.#logger.log('warn', `standing down: ${effect.reason}`);
        return callUser(this.#logger, 'standDown callback', () => owner.standDown(effect.reason));
      case 'takeOver':
        this.#logger.log('info', 'taking over from fenced members', { members: effect.names });
        return callUser(this.#logger, 'takeOver callback', () =>
          owner.takeOver?.(effect.names, effect.epoch),
        );
    }
  }

  /** The request to all members is the same object, and is encoded once. */
  #encode(message: QuorumMessage): Uint8Array {
    if (this.#encoded?.message !== message) this.#encoded = { message, bytes: encodeQuorumMessage(message) };
    return this.#encoded.bytes;
  }

  #takeLease({ boot, without, askedAtMs }: Extract<QuorumEffect, { type: 'takeLease' }>): void {
    const { lease } = this.#ports;
    const request = { node: this.#config.name, boot, without };
    callPort<LeaseAnswer>(
      'lease coordinator',
      (done) => lease?.take(request, done),
      (outcome) => {
        if (!outcome.ok && outcome.error.code === 'SWIM_PORT_FAILED')
          this.#logger.log('error', outcome.error.line);
        const answer = outcome.ok ? outcome.value : null;
        this.#dispatch({ type: 'LEASE_ANSWERED', boot, askedAtMs, without, answer });
      },
    );
  }

  #report(report: Report): void {
    const { event: type, side, missing } = report;
    if (type === 'QuorumRegained' || type === 'QuorumLost')
      this.#regained = type === 'QuorumLost' ? null : report;
    this.#logger.log('info', type, { side, missing });
    this.#metrics.report(type, missing.length);
    const event: PartitionHappening = { type, member: null, side, missing, atMs: this.#ports.clock.nowMs() };
    this.#listeners.notify(event);
  }

  #failOnBug(error: unknown): void {
    this.#logger.log('error', 'quorum stopped because of an internal error', { error: describeError(error) });
    this.stop();
    callUser(this.#logger, 'standDown callback', () => this.#ports.owner.standDown('unrostered'));
  }
}

const portMissing = (strategy: string, port: string): ClusterError =>
  new ClusterError({
    code: 'SWIM_QUORUM_PORT_MISSING',
    fault: 'caller',
    message: `The strategy ${strategy} needs the port ${port}.`,
    advice: 'Supply it, or choose another strategy.',
  });

const noQuorum = (): ClusterError =>
  new ClusterError({
    code: 'SWIM_NO_QUORUM',
    fault: 'environment',
    message: 'This node does not hold quorum, so it cannot propose a roster change.',
    advice: 'Use a node that does, or wait until the partition has healed.',
    retry: 'safe',
  });
