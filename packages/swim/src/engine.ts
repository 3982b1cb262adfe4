/**
 * A member with its sockets, as a callback API. It connects the core, its driver and the ports, and runs in the simulator as in
 * production.
 */
import { type Address, type ClusterError, type Done, Driver, type Logger, unpackPlain } from '@cluster/core';
import { callUser, rateLimitedLogger, runTask, type Task } from '@cluster/core/support';
import { advertised, type SwimConfig } from './config.ts';
import { detectionBoundMs } from './core/detection-bound.ts';
import type { SwimEffect, SwimInput } from './core/effects.ts';
import { type PeerRecord, type PeerState, sameAddress } from './core/messages.ts';
import { overloadPauseMs } from './core/scaling.ts';
import { SwimCore } from './core/swim-core.ts';
import { bindBoth, type Bound } from './engine/bind.ts';
import { Executor } from './engine/executor.ts';
import { AdmissionFilter } from './engine/admission-filter.ts';
import { GossipKeys } from './engine/gossip-keys.ts';
import { guardedPorts } from './engine/guarded-ports.ts';
import { Listeners } from './engine/listeners.ts';
import { OpenCalls } from './engine/open-calls.ts';
import type { EngineContext } from './engine/engine-context.ts';
import { MetadataLayer } from './engine/metadata-layer.ts';
import { ownMeta } from './engine/own-meta.ts';
import { Packets, wireOptions } from './engine/packets.ts';
import { PathPings, type PingTrain } from './engine/path-pings.ts';
import { SavedState } from './engine/saved-state.ts';
import { GivenSeeds, resolveSeeds } from './engine/seeds.ts';
import { Streams } from './engine/streams.ts';
import { type QueryHandler, type QuerySink, SerfLayer } from './engine/serf-layer.ts';
import { UserMessages } from './engine/user-messages.ts';
import { memberOf } from './engine/views.ts';
import {
  bugFound,
  joinAborted,
  nameLost,
  leaveAborted,
  memberUnknown,
  notRunning,
  serfOff,
  stopped,
  tooManySeeds,
} from './errors.ts';
import type { Member, MemberHappening, UserEvent } from './member.ts';
import { swimMetrics } from './metrics.ts';
import type { SwimPorts } from './ports.ts';
import type { QueryRequest } from './serf/messages.ts';
import type { Coordinate } from './serf/vivaldi.ts';
import type { Tags } from './wire/meta.ts';
import { envelopeBytes, outgoingCipher } from './wire/packet.ts';
import { encodeStreamUser } from './wire/stream.ts';

/** A member as a callback API, with its core, sockets and files. */
export class SwimEngine {
  readonly #config: SwimConfig;
  readonly #ports: SwimPorts;
  readonly #logger: Logger;
  readonly #core: SwimCore;
  readonly #driver: Driver<SwimInput, SwimEffect>;
  readonly #streams: Streams;
  readonly #executor: Executor;
  /** Null where Serf is off, or a delegate takes its place. */
  readonly #serf: SerfLayer | null;
  /** The maps of all members; null where metadata is off, or a delegate takes its place. */
  readonly metadata: MetadataLayer | null;
  /** Sends the messages of a delegate. */
  readonly messages: UserMessages;
  readonly #listeners: Listeners<MemberHappening>;
  readonly #userListeners: Listeners<UserEvent>;
  readonly #missedListeners: Listeners<number>;
  readonly #elsewhereListeners: Listeners<Address>;
  // The other address at which the pool last had this member on record.
  #addressElsewhere: Address | null = null;
  readonly #seeds: GivenSeeds;
  readonly #calls = new OpenCalls();
  readonly #packets: Packets;
  readonly #pathPings: PathPings;
  readonly #admissionFilter: AdmissionFilter;
  readonly keys: GossipKeys;
  readonly #savedState: SavedState;
  #phase: 'new' | 'starting' | 'running' | 'stopped' = 'new';
  #bound: Bound | null = null;
  #self: Address;

  /** @throws ClusterError `SWIM_CIPHER_MISSING` when there are gossip keys but no cipher. */
  constructor(config: SwimConfig, given: SwimPorts) {
    const ports = guardedPorts(given);
    const wire = wireOptions(config, ports.cipher);
    this.#config = config;
    this.#ports = ports;
    this.#self = advertised(config, config.bind);
    this.#logger = ports.logger;
    this.#listeners = new Listeners(this.#logger);
    this.#userListeners = new Listeners(this.#logger);
    this.#missedListeners = new Listeners(this.#logger);
    this.#elsewhereListeners = new Listeners(this.#logger);
    this.#admissionFilter = new AdmissionFilter(config, ports.admission);
    this.keys = new GossipKeys(config.gossipKeys, ports.cipher?.keys, ports.keys, config.gossipPlaintext);
    const context: EngineContext = {
      config,
      ports,
      wire,
      logger: this.#logger,
      limitedLogger: rateLimitedLogger(this.#logger, ports.clock),
      metrics: swimMetrics(ports.metrics),
      keys: this.keys,
      admissionFilter: this.#admissionFilter,
      members: () => this.members(),
      isRunning: () => this.#phase === 'running',
      dispatch: (input) => this.#dispatch(input),
      sendOverStream: (to, payload) => this.#streams.send(to, encodeStreamUser(payload)),
      onBug: (error) => this.#failOnBug(error),
    };
    this.#packets = new Packets(context);
    this.#pathPings = new PathPings({
      clock: ports.clock,
      // Unlikely to collide with the failure detector's sequence numbers, which also start at a random value.
      seqNo: Math.imul(ports.seed, 0x9e3779b1) ^ 0x5bd1e995,
      source: () => ({ address: this.#self, node: config.name }),
      send: (to, message) => {
        const { socket } = this.#executor;
        if (socket !== null) this.#packets.send(socket, to, [message], false, false);
      },
    });
    // A delegate of the application takes the place of both layers above membership.
    const hasSerf = config.serf.enabled && ports.delegate === undefined;
    const hasMetadata = config.metadata.enabled && ports.delegate === undefined;
    this.#core = new SwimCore({
      config,
      seed: ports.seed,
      meta: ownMeta(config, config.tags),
      hasSerf,
      bytesOf: (message) => this.#packets.bytesOf(message),
      envelopeBytes: envelopeBytes(wire),
      checksums: !outgoingCipher(wire),
    });
    this.#driver = new Driver({
      node: config.name,
      name: 'swim',
      core: this.#core,
      clock: ports.clock,
      execute: (effect) => this.#executor.execute(effect),
      onBug: (error) => this.#failOnBug(error),
      postponeMs: (timer) => {
        const { queues, counts } = this.#core;
        return overloadPauseMs(timer, queues.claim, ports.lagMs?.() ?? 0, counts.alive + counts.suspect + 1);
      },
      tracer: ports.tracer,
      completions: {
        EXCHANGE_ANSWERED: ['startExchange', 'exchange'],
        EXCHANGE_FAILED: ['startExchange', 'exchange'],
        INCARNATION_STORED: ['storeIncarnation'],
        SEEDS_RESOLVED: ['resolveSeeds'],
        SEED_NAMES_RESOLVED: ['resolveSeedNames'],
        STREAM_PING_ANSWERED: ['streamPing'],
      },
      view: (changed) => this.#core.view(changed),
      saved: () => ({ settings: config, state: unpackPlain(this.#core.checkpoint()) }),
    });
    const serf = hasSerf
      ? new SerfLayer(context, {
          onUserEvent: (event) => this.#userListeners.notify(event),
          onEventsMissed: (count) => this.#missedListeners.notify(count),
          gossipingEvents: () => this.#core.queues.event,
          eventTransmits: (name) => this.#core.eventTransmits(name),
          isAlone: () => this.#core.counts.alive + this.#core.counts.suspect === 0,
          isJoining: () => this.#core.isJoining,
          onNameLost: () => this.#loseName(),
        })
      : null;
    this.#serf = serf;
    this.metadata = hasMetadata ? new MetadataLayer(context) : null;
    this.messages = new UserMessages(context);
    const { delegate } = ports;
    this.#streams = new Streams({
      ...context,
      delegate: serf === null ? delegate : { localState: () => serf.localState() },
    });
    this.#savedState = new SavedState(context, () => this.#core.missing);
    this.#seeds = new GivenSeeds(context, (address) => this.#isOther(address));
    this.#executor = new Executor({
      ...context,
      core: this.#core,
      delegate,
      calls: this.#calls,
      packets: this.#packets,
      streams: this.#streams,
      serf,
      metadata: this.metadata,
      storeIncarnation: (incarnation, stored) => this.#savedState.storeIncarnation(incarnation, stored),
      onEvent: (event) => this.#emitEvent(event),
      onKnownElsewhere: (address) => {
        this.#addressElsewhere = address;
        this.#elsewhereListeners.notify(address);
      },
      seeds: this.#seeds,
    });
  }

  /** Binds the sockets, and starts as the only member of a pool. `done` gets the address that others dial. */
  start(done: Done<Address>): void {
    if (this.#phase !== 'new') return done({ ok: false, error: notRunning() });
    this.#phase = 'starting';
    runTask(this.#start(), done);
  }

  /**
   * Joins the pool of the seeds. `done` gets the number of seeds that responded, at least one. All addresses of a host name are
   * tried. A seed that is this member itself is skipped; if there is no other, the number is 0.
   * @returns a function that cancels the join. Members learned so far stay.
   */
  join(seeds: readonly Address[], done: Done<number>): () => void {
    if (this.#phase !== 'running') {
      done({ ok: false, error: notRunning() });
      return () => undefined;
    }
    if (seeds.length === 0 || seeds.length > this.#config.seedsMax) {
      done({ ok: false, error: tooManySeeds(seeds.length, this.#config.seedsMax) });
      return () => undefined;
    }
    const join = this.#calls.openJoin((outcome) => {
      if (outcome.ok && outcome.value > 0) this.#seeds.last = seeds;
      done(outcome);
    });
    runTask(this.#join(join, seeds), (outcome) => {
      if (!outcome.ok) this.#calls.settleJoin(join, () => outcome);
    });
    return () => {
      this.#dispatch({ type: 'JOIN_ABORTED', join });
      // While names are still being resolved, the core does not know the join yet.
      this.#calls.settleJoin(join, () => ({ ok: false, error: joinAborted() }));
    };
  }

  /**
   * Sends the queued user events, and then leaves the pool. `done` is called when the leave has been gossiped often enough, or after
   * `leaveTimeoutMs`. It gets `SWIM_EVENTS_UNSENT` if the events take longer than that. @returns a function that stops waiting.
   */
  leave(done: Done<void>): () => void {
    if (this.#phase !== 'running') {
      done({ ok: false, error: notRunning() });
      return () => undefined;
    }
    if (this.#core.agentState === 'left') {
      done({ ok: true, value: undefined });
      return () => undefined;
    }
    this.#calls.openLeave(done);
    // Serf treats an unannounced leave as a failure, so the announcement goes first.
    if (this.#serf === null) this.#dispatch({ type: 'LEAVE' });
    else this.#serf.leave((error) => this.#calls.settleLeaves({ ok: false, error }));
    return () => {
      if (this.#calls.forgetLeave(done)) done({ ok: false, error: leaveAborted() });
    };
  }

  /**
   * Stops without notifying other members, as a crash would. Idempotent. @param done called when the state for the next start is on
   * disk.
   */
  stop(done: () => void = () => undefined): void {
    if (this.#phase !== 'stopped') {
      this.#calls.failAll(stopped());
      this.#dispatch({ type: 'STOP' });
      this.#close();
    }
    this.#savedState.close(done);
  }

  /** @throws ClusterError `SWIM_TAGS_TOO_LARGE`, `SWIM_TAG_RESERVED` or `SWIM_NOT_RUNNING`, with nothing changed. */
  setTags(tags: Tags): void {
    if (this.#phase !== 'running') throw notRunning();
    this.#dispatch({ type: 'TAGS_SET', meta: ownMeta(this.#config, tags) });
    this.#serf?.tagsSet(tags);
  }

  /** All members on record, this one first. */
  members(): readonly Member[] {
    return this.#core.members(this.#ports.clock.nowMs()).map(memberOf);
  }

  /** The member with this name; undefined if it is not on record. */
  member(name: string): Member | undefined {
    const record = this.#core.member(name, this.#ports.clock.nowMs());
    return record && memberOf(record);
  }

  /** All members on record as a push/pull carries them, this one first. {@link introduce} takes them. */
  records(): readonly PeerRecord[] {
    return this.#core.records();
  }

  /**
   * Adds the members that are alive and unknown here to the table, without gossip. This lets a restored pool continue intact.
   * Probing detects which of them are down. If a member is introduced only to some members, the rest learn of it by push/pull.
   * Refused records are counted.
   * @throws ClusterError `SWIM_NOT_RUNNING`.
   */
  introduce(members: readonly PeerRecord[]): void {
    if (this.#phase !== 'running') throw notRunning();
    this.#dispatch({ type: 'INTRODUCED', members: members.filter(({ address }) => this.#isOther(address)) });
  }

  /**
   * Call this when you have proof by other means, such as a certificate, that the member of this name is at this gossip address. The
   * member's claim from there is then accepted immediately. Without proof, it would have to wait until the member at the old address has
   * been dead for `nameReclaimMs`.
   */
  vouch(name: string, address: Address): void {
    if (this.#admissionFilter.allows(address)) this.#dispatch({ type: 'VOUCHED', name, address });
  }

  /**
   * Forgets a member that is dead or has left, because it will not come back. Other members that still know it forget it later, or
   * when this is called on them. A seed is no longer redialed, unless `redial` is set.
   */
  forget(name: string, { redial = false }: { readonly redial?: boolean | undefined } = {}): void {
    this.#dispatch({ type: 'FORGOTTEN', name, redial });
    this.#savedState.peersChanged();
  }

  /** The other members that have not left: those on record, and those that were reaped or not found since a restart, which may return. */
  expected(): readonly string[] {
    const [, ...others] = this.members();
    return [...others.filter(({ state }) => state !== 'Left'), ...this.#core.missing].map(({ name }) => name);
  }

  /** The member is probed in the next period. Call this when the member may be down, for example when a connection to it was lost. */
  probeNext(name: string): void {
    this.#dispatch({ type: 'DOUBTED', name });
  }

  /**
   * Calls the listener when other members have recorded another address for this one, for example because it has moved. They do not
   * accept the new address until the old one has been dead for `nameReclaimMs`, or `vouch` is called for it. @returns a function
   * that unsubscribes.
   *
   * A restarted member may be back in its pool before `start` completes, so an address that is already known is reported
   * immediately.
   */
  onKnownElsewhere(listener: (address: Address) => void): () => void {
    if (this.#addressElsewhere !== null)
      callUser(this.#logger, 'event listener', listener, this.#addressElsewhere);
    return this.#elsewhereListeners.add(listener);
  }

  self(): Member {
    return memberOf(this.#core.self(this.#ports.clock.nowMs()));
  }

  /** `stopped`, `running.settled`, `running.joining`, `leaving` or `left`. */
  get agentState(): string {
    return this.#core.agentState;
  }

  /** The longest time that a minority of a pool of this size needs to declare the majority dead, with this member's timings. */
  detectionBoundMs(members: number): number {
    return detectionBoundMs(this.#config, members);
  }

  /** Number of other members by state. Cheap enough to poll, because no list is created. */
  get counts(): Readonly<Record<PeerState, number>> {
    return this.#core.counts;
  }

  /** @returns a function that unsubscribes. */
  onEvent(listener: (event: MemberHappening) => void): () => void {
    return this.#listeners.add(listener);
  }

  /**
   * Sends an event to every member once, this one included. Members that join later, or come back after a restart, do not get it.
   * @throws ClusterError `SWIM_EVENT_TOO_LARGE`, `SWIM_EVENTS_BUSY`, `SWIM_LEFT`, `SWIM_NOT_RUNNING` or `SWIM_SERF_OFF`.
   */
  sendEvent(
    name: string,
    payload: Uint8Array,
    { coalesce = false }: { coalesce?: boolean | undefined } = {},
  ): void {
    this.#running().sendEvent(name, payload, coalesce);
  }

  /**
   * Queries every member, or those that match the filters. Responses arrive until the query times out.
   * @returns a function that cancels the query.
   * @throws ClusterError `SWIM_QUERY_FILTER_INVALID`, `SWIM_QUERY_TOO_LARGE`, `SWIM_QUERIES_BUSY`, `SWIM_NOT_RUNNING` or
   * `SWIM_SERF_OFF`.
   */
  query(request: QueryRequest, sink: QuerySink): () => void {
    return this.#running().ask(request, sink);
  }

  /** Sets the handler for queries of this name, replacing an earlier one. @returns a function that removes it. */
  onQuery(name: string, handler: QueryHandler): () => void {
    if (this.#serf === null) throw serfOff();
    return this.#serf.onQuery(name, handler);
  }

  /** @returns a function that unsubscribes. */
  onUserEvent(listener: (event: UserEvent) => void): () => void {
    return this.#userListeners.add(listener);
  }

  /**
   * Calls the listener with a lower bound on the number of user events that this member has permanently missed. @returns a function
   * that unsubscribes.
   */
  onEventsMissed(listener: (count: number) => void): () => void {
    return this.#missedListeners.add(listener);
  }

  /**
   * Measures the path to a member with a train of datagrams: their round-trip times, and how many datagrams or acks are lost. It
   * does not change the member's record, and ends at most `timeoutMs` after the last datagram.
   */
  ping(
    member: string,
    { count, timeoutMs }: { readonly count: number; readonly timeoutMs: number },
    done: Done<PingTrain>,
  ): void {
    if (this.#phase !== 'running') return done({ ok: false, error: notRunning() });
    const target = this.members().find(({ name }) => name === member);
    if (target === undefined) return done({ ok: false, error: memberUnknown(member) });
    this.#pathPings.begin(target, { count, timeoutMs }, done);
  }

  /** Milliseconds since a datagram last came directly from this member; null when none has. It says nothing of the other direction. */
  heardMsAgo(member: string): number | null {
    const heardMs = this.#pathPings.heardMs(member);
    return heardMs === undefined ? null : this.#ports.clock.nowMs() - heardMs;
  }

  /** The network coordinate of a member (Vivaldi). Other members have one after they have acked a probe from this one. */
  coordinate(member: string = this.#config.name): Coordinate | undefined {
    return this.#serf?.coordinate(member);
  }

  /** Estimated round trip between two members, measured or not; undefined while a coordinate is unknown. */
  estimateRttMs(a: string, b: string = this.#config.name): number | undefined {
    return this.#serf?.estimateRttMs(a, b);
  }

  #running(): SerfLayer {
    if (this.#phase !== 'running') throw notRunning();
    if (this.#serf === null) throw serfOff();
    return this.#serf;
  }

  *#start(): Task<Address> {
    try {
      const { incarnation, reserved, peers, isAfterLeave } = yield* this.#savedState.load();
      const handlers = {
        onMessage: (bytes: Uint8Array, from: Address) => this.#receive(bytes, from),
        onError: (error: ClusterError) => this.#logger.log('debug', error.message),
      };
      const bound = yield* bindBoth(this.#config.bind, this.#ports, handlers, (stream) =>
        this.#streams.accept(stream),
      );
      this.#bound = bound;
      this.#executor.socket = bound.socket;
      // `stop` was called during the start, and could not close these sockets yet.
      if (this.#isStopped) {
        this.#unbind();
        throw stopped();
      }
      this.#self = advertised(this.#config, bound.local);
      this.#phase = 'running';
      this.#dispatch({ type: 'START', address: this.#self, incarnation, reserved });
      this.#serf?.start(this.#self);
      this.metadata?.start(incarnation);
      this.#dispatch({
        type: 'MEMBERS_RESTORED',
        peers: peers.filter(({ address }) => this.#isOther(address)),
        hasLeft: isAfterLeave && !this.#config.rejoinAfterLeave,
      });
      return this.#self;
    } catch (error) {
      this.stop();
      throw error;
    }
  }

  *#join(join: number, seeds: readonly Address[]): Task<void> {
    const { addresses, failures } = yield* resolveSeeds(seeds, this.#ports.resolver, this.#admissionFilter);
    if (!this.#calls.noteFailures(join, failures)) return;
    const others = addresses.filter((address) => this.#isOther(address)).slice(0, this.#config.seedsMax);
    this.#seeds.add(seeds);
    this.#dispatch({ type: 'SEEDS_GIVEN', seeds: others });
    if (others.length > 0) this.#dispatch({ type: 'JOIN', join, seeds: others });
    else this.#executor.execute({ type: 'joinFinished', join, reached: 0, failures: [], aborted: false });
  }

  #isOther(address: Address): boolean {
    return this.#admissionFilter.allows(address) && !sameAddress(address, this.#self);
  }

  #emitEvent(event: MemberHappening): void {
    this.#savedState.handleEvent(event);
    this.#listeners.notify(event);
  }

  #loseName(): void {
    const error = nameLost(this.#config.name);
    this.#logger.log('error', error.line);
    const event = {
      type: 'Conflict',
      member: this.self(),
      atMs: this.#ports.clock.nowMs(),
      lost: true,
    } as const;
    this.#calls.failAll(error);
    this.stop();
    this.#listeners.notify(event);
    this.#ports.onFailure?.(error);
  }

  #receive(bytes: Uint8Array, from: Address): void {
    const packet = this.#packets.receive(bytes, from);
    const messages = this.#pathPings.take(packet.messages, from);
    if (messages === packet.messages) this.#dispatch(packet);
    else if (messages.length + packet.rejected.length > 0) this.#dispatch({ ...packet, messages });
  }

  #dispatch(input: SwimInput): void {
    if (this.#phase === 'running') this.#driver.dispatch(input);
  }

  #failOnBug(error: unknown): void {
    // A bug in one layer can break the layer that called it, too. The application is notified once.
    if (this.#isStopped) return;
    const failure = bugFound(error);
    this.#logger.log('error', failure.line);
    this.#calls.failAll(stopped());
    this.#close();
    this.#ports.onFailure?.(failure);
  }

  #close(): void {
    this.#phase = 'stopped';
    this.#driver.stop();
    this.#savedState.close(() => undefined);
    this.#serf?.stop();
    this.metadata?.stop();
    this.#streams.close();
    this.#pathPings.stop();
    this.#unbind();
  }

  // A separate getter, because the type checker assumes that the phase does not change during a wait.
  get #isStopped(): boolean {
    return this.#phase === 'stopped';
  }

  #unbind(): void {
    this.#bound?.listener.close();
    this.#bound?.socket.close();
    this.#bound = null;
    this.#executor.socket = null;
  }
}
