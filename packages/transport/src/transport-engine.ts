/**
 * The callback API of the transport: it routes messages to peers, and executes the effects of the connection state machines.
 * The simulator uses it directly; `Transport` wraps it for applications.
 *
 * A message is sent like this: `post` finds the peer, whose session queues the frame (`PeerSession.send`). The
 * scheduler calls `Connection.write`, which takes the next frame from the session (`PeerSession.nextFrame`). At the
 * other end the connection passes the frame to `Peer.receive`, which finds its handler.
 */
import type { Address, ClusterError, Done, DuplexListener } from '@cluster/core';
import { callUser, type TraceView } from '@cluster/core/support';
import type { AdmissionPolicy } from './admission.ts';
import { BulkConnections } from './bulk-connections.ts';
import { ClientPeers } from './client-peers.ts';
import type { TransportConfig } from './config.ts';
import { Connections } from './connections.ts';
import {
  aborted,
  bug,
  notConnectedInDrain,
  peerUnknown,
  refusalError,
  streamReset,
  transportClosed,
} from './errors.ts';
import type { TransportConfigInput } from './generated/options.ts';
import { type EngineHandler, type HandlerOptions, Handlers } from './handlers.ts';
import { LocalNode } from './local-node.ts';
import type { TransportMetrics } from './metrics.ts';
import type { ByteStream, StreamHandlers } from './peer/byte-stream.ts';
import type { Call, CallOptions, CallPlan } from './peer/calls.ts';
import { FormerLoads } from './peer/handler-load.ts';
import type { PeerLimits } from './wire/messages.ts';
import { isClient, isDrainingKey, lineOf, peerOf, usualKey } from './peer/lifecycle/identity.ts';
import type { Attachment, PeerEffect, TransportEffect } from './peer/lifecycle/protocol.ts';
import {
  connectionIdle,
  drainTimedOut,
  keysExhausted,
  peerDraining,
  peerLeft,
  type Refusal,
  sessionOver,
  shutDown,
  superseded,
} from './peer/lifecycle/refusal.ts';
import { isShut } from './peer/lifecycle/state.ts';
import { type Priority, priorityIndex } from './peer/outgoing.ts';
import { PeerLinks } from './links.ts';
import { Peer } from './peer/peer.ts';
import type { NodeStreams, StreamAcceptor } from './peer/streams.ts';
import type { TransportPorts } from './ports.ts';
import { type ChannelStatus, channelStatus, type LineEvent, type PeerStatus, peerStatus } from './status.ts';
import { flagBits, flagsOf, frameTypes } from './wire/frame.ts';
import { withTrace } from './wire/trace-context.ts';
import { WriteScheduler } from './write-scheduler.ts';

/** Reasons for closing a connection that are not failures. */
const orderlyEnds: ReadonlySet<string> = new Set(
  [connectionIdle, keysExhausted, peerLeft, shutDown, superseded].map(({ code }) => code),
);

/** A call, or a wait for room. */
export type Cancellable = Pick<Call, 'peer' | 'sent' | 'cancel'>;

/** All processes of a client or node share a load. */
const loadKeyOf = (key: string): string => (isClient(key) ? peerOf(key) : usualKey(key));

/** A transport with callbacks: the core, its peers and their connections. */
export class TransportEngine {
  /** Streams of bytes to and from all peers. @internal */
  readonly streams = {
    /** @throws ClusterError when the peer is unknown, unreachable or closing, or accepts no more streams. */
    open: (
      to: string,
      typeId: number,
      handlers: StreamHandlers,
      priority: Priority = 'Normal',
      traceparent?: string,
    ): ByteStream => {
      const peer = this.#find(to, priorityIndex[priority]);
      if (peer instanceof Peer) return peer.streams.open(typeId, handlers, priority, traceparent);
      throw peer;
    },
    handle: (typeId: number, accept: StreamAcceptor, options: HandlerOptions = {}): void =>
      this.#streams.acceptors.set(typeId, accept, options),
    handles: (typeId: number): boolean => this.#streams.acceptors.has(typeId),
  };
  readonly #local: LocalNode;
  readonly #streams: NodeStreams;
  readonly #writes: WriteScheduler;
  readonly #bulk: BulkConnections;
  readonly #peers = new Map<string, Peer>();
  readonly #clients = new ClientPeers();
  readonly #formerLoads: FormerLoads;
  /** The peer that was looked up last: most messages go to the same peer as the one before. */
  #last: Peer | undefined;
  readonly #connections: Connections;
  /** @internal */
  readonly links: PeerLinks;
  readonly #listeners = new Set<(event: LineEvent) => void>();
  #listener: DuplexListener | null = null;
  readonly #whenClosed: (() => void)[] = [];
  /** The drain has closed the last connection. Handlers may still be running. */
  #isDisconnected = false;

  /** @throws ClusterError `TRANSPORT_CONFIG_INVALID`. */
  constructor(config: TransportConfigInput, ports: TransportPorts) {
    this.#local = new LocalNode(
      config,
      ports,
      (effect) => this.#execute(effect),
      (error) => this.#stopWithBug(error),
      (keys) => this.#view(keys ?? [...this.#peers.keys()]),
    );
    this.#streams = { acceptors: new Handlers(this.config), open: new Map() };
    this.#writes = new WriteScheduler(this.#local);
    this.#formerLoads = new FormerLoads(this.config);
    this.#bulk = new BulkConnections(this.#local, {
      get: (key) => this.#peers.get(key),
      getOrAdd: (key) => this.#getOrAdd(key),
    });
    this.links = new PeerLinks(this.#local, this.#peers);
    const watched = (): void => {
      let queued = 0;
      for (const { session } of this.#peers.values()) queued += session.queue.size;
      this.metrics.queueDepth.set(queued);
      this.#bulk.remind();
      this.#local.payloads.releaseUnused();
    };
    this.#connections = new Connections(this.#local, watched, (peer) => this.links.receiving(peer));
  }

  get config(): TransportConfig {
    return this.#local.config;
  }
  /** @internal */
  get metrics(): TransportMetrics {
    return this.#local.metrics;
  }
  /** The limits that this node announces to its peers. */
  get limits(): PeerLimits {
    return this.#local.limits;
  }
  /**
   * Set it while handlers are still being registered. A message without a handler is then rejected with `TRANSPORT_PEER_STARTING`
   * instead of `TRANSPORT_UNKNOWN_TYPE`, from which its sender may conclude that this node never handles the type. Default: false.
   */
  get isStarting(): boolean {
    return this.#local.handlers.isStarting;
  }
  set isStarting(isStarting: boolean) {
    this.#local.handlers.isStarting = isStarting;
  }

  /** Rejects these message types with `TRANSPORT_PEER_STOPPING` from now on, also one-way messages, while the others continue. @internal */
  refuse(isRefused: (typeId: number) => boolean): void {
    this.#local.handlers.isRefused = isRefused;
  }

  /** Frees the port, and keeps the connections. @internal */
  stopListening(): void {
    this.#listener?.close();
    this.#listener = null;
  }

  /** Counts as a running handler until the returned function is called, so that a drain keeps the connections. @internal */
  hold(): () => void {
    const { drain } = this.#local;
    drain.handlerStarted();
    return () => drain.handlerFinished();
  }

  start(done: Done<Address | null>): void {
    if (this.config.bind === null) done({ ok: true, value: null });
    else
      this.#connections.listen(this.config.bind, (outcome) => {
        if (outcome.ok) this.#listener = outcome.value;
        // `close` was called during the start, and had no listener to close yet.
        if (this.#local.phase !== 'running') this.stopListening();
        done(outcome.ok ? { ok: true, value: outcome.value.local } : outcome);
      });
  }

  handle(typeId: number, handler: EngineHandler, options: HandlerOptions = {}): void {
    this.#local.handlers.set(typeId, handler, options);
  }

  handles(typeId: number): boolean {
    return this.#local.handlers.has(typeId);
  }

  /**
   * Sends a one-way message, in order and without completion. False: it was dropped. The bytes are copied immediately. It goes to all
   * processes of a client.
   */
  post(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    priority: Priority = 'Normal',
    traceparent?: string,
    compress = false,
  ): boolean {
    const lane = priorityIndex[priority];
    const same = traceparent === undefined && !compress ? this.#samePeer(to) : null;
    if (same !== null && same.session.join(frameTypes.message, lane, typeId, 0, bytes, null) !== null)
      return true;
    const traced = traceparent === undefined ? null : withTrace(traceparent, bytes);
    const body = traced ?? bytes;
    const flags = flagsOf(lane, traced !== null, compress);
    const processes = this.#clients.all(to);
    if (processes === undefined) return this.#post(this.#bulk.keyOf(to, lane), typeId, flags, body);
    return this.#postToAll(processes, typeId, flags, body);
  }

  /** A method of its own: its closure would make each `post` allocate memory. */
  #postToAll(peers: Iterable<Peer>, typeId: number, flags: number, body: Uint8Array): boolean {
    return [...peers].filter(({ key }) => this.#post(key, typeId, flags, body)).length > 0;
  }

  #post(key: string, typeId: number, flags: number, body: Uint8Array): boolean {
    const peer = this.#postable(key);
    if (
      peer === null ||
      body.length > peer.session.messageBytesMax ||
      !peer.session.hasRoomFor(body.length)
    ) {
      this.metrics.dropped(1);
      return false;
    }
    peer.session.send(frameTypes.message, flags, typeId, 0, body);
    return true;
  }

  /** Sends a request, or a message that awaits receipt. `done` is called once, with the response or an error. */
  call(
    to: string,
    typeId: number,
    bytes: Uint8Array,
    options: CallOptions,
    done: Done<Uint8Array>,
  ): Call | null {
    const { priority = 'Normal', timeoutMs = this.config.requestTimeoutMs, until = 'answer' } = options;
    const traced = options.traceparent === undefined ? null : withTrace(options.traceparent, bytes);
    const body = traced ?? bytes;
    const lane = priorityIndex[priority];
    const plan = { until, priority: lane, timeoutMs, borrows: options.lent === true };
    const call = this.#begin(to, body.length, plan, done);
    if (call === null) return null;
    const flags = flagsOf(lane, traced !== null, options.compress === true);
    if (until === 'answer') call.send(frameTypes.request, flags, typeId, body);
    else call.send(frameTypes.message, flags | flagBits.acknowledgeNow, typeId, body);
    return call;
  }

  /** The largest message that both sides accept. For a client, and before the first connection, it is the limit of this side. */
  messageBytesMax(peer: string): number {
    return this.#peers.get(peer)?.session.messageBytesMax ?? this.config.messageBytesMax;
  }

  /** Round trip to a peer, in ms. Dials when there is no connection. */
  ping(to: string, timeoutMs: number, done: Done<number>): Call | null {
    const { clock } = this.#local;
    const startedMs = clock.nowMs();
    const plan = { until: 'pong', priority: priorityIndex.Critical, timeoutMs, borrows: false } as const;
    const call = this.#begin(to, 0, plan, (outcome) =>
      done(outcome.ok ? { ok: true, value: clock.nowMs() - startedMs } : outcome),
    );
    if (call !== null) this.#peers.get(this.#clients.newest(to)?.key ?? to)?.ping(call);
    return call;
  }

  #begin(to: string, bytes: number, plan: CallPlan, done: Done<Uint8Array>): Call | null {
    const peer = this.#samePeer(to) ?? this.#find(to, plan.priority);
    const error = peer instanceof Peer ? peer.refuses(bytes) : peer;
    if (error === null) return (peer as Peer).call(plan, done);
    this.#local.countFailure(error);
    done({ ok: false, error });
    return null;
  }

  /** Cancels a call. If it was already sent, the peer's handler is notified. */
  cancel(call: Cancellable, error = aborted(call.peer, call.sent)): void {
    call.cancel(error);
  }

  /** Whether little is queued for this peer, which is reachable or is being connected. */
  isReady(to: string): boolean {
    return (this.#samePeer(to) ?? this.#leastReady(to))?.session.isReady ?? false;
  }

  /**
   * Calls `done` when there is room for more messages to this peer, or with an error when it cannot be reached.
   * @returns a function that stops waiting.
   */
  ready(to: string, done: Done<void>, timeoutMs?: number): () => void {
    const peer = this.#leastReady(to) ?? this.#reachable(this.#keyOf(to, priorityIndex.Normal));
    if (peer !== null) return peer.whenReady(done, timeoutMs);
    done({ ok: false, error: this.#whyUnreachable(to, priorityIndex.Normal) });
    return () => undefined;
  }

  /** Replaces every connection, or those to one node, by a new one. The old one is closed afterwards. */
  renew(node?: string): void {
    this.#connections.renew(node);
  }

  /** Applies to the handshakes from now on. */
  setAdmissionPolicy(policy: AdmissionPolicy): void {
    this.#local.admission = policy;
  }

  revoke(names: ReadonlySet<string>): void {
    this.#local.ports.streams.revoke?.(names);
  }

  /** Calls the listener when a peer's connection comes or goes. An exception that it throws is only logged. */
  onPeer(listener: (event: LineEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  peers(): readonly PeerStatus[] {
    const { core } = this.#local;
    return this.#listed().map((peer) => peerStatus(peer, core.peer(peer.key)));
  }

  /** The state of each peer, its connection and its streams. */
  channels(): readonly ChannelStatus[] {
    return this.#listed().map(channelStatus);
  }

  /** Notifies the peers, lets handlers finish and acknowledgements arrive within `drainTimeoutMs`, then closes. Idempotent. */
  close(done: () => void): void {
    const { phase } = this.#local;
    if (phase === 'closed') done();
    else this.#whenClosed.push(done);
    if (phase !== 'running') return;
    this.#local.phase = 'draining';
    this.#listener?.close();
    const { clock, drain } = this.#local;
    drain.start(clock, this.config.drainTimeoutMs, () => this.#finishDrain());
    for (const peer of this.#all()) {
      if (drain.isIdle || peer.connection === null) peer.close(transportClosed());
      if (peer.connection !== null) continue;
      // A draining node never dials, because it could displace its successor at the peer.
      peer.streams.lost(shutDown);
      this.#bulk.ended(peer);
    }
    this.#local.dispatch({ type: 'SHUTDOWN' });
    for (const peer of this.#all()) {
      peer.acknowledge();
      peer.streams.draining(transportClosed());
    }
    this.#writes.flush();
    this.#closeIfAllDrained();
  }

  // Finding peers.

  /** A copy of the list, because peers may come and go meanwhile. */
  #all(): readonly Peer[] {
    return [...this.#peers.values()];
  }

  /** Draining processes come last, so that a search by name finds the successor. */
  #listed(): readonly Peer[] {
    return [...this.#peers.values()].sort((a, b) => Number(a.isLeaving) - Number(b.isLeaving));
  }

  #get(key: string): Peer | undefined {
    if (this.#last?.key !== key) this.#last = this.#peers.get(key);
    return this.#last;
  }

  #getOrAdd(key: string): Peer {
    const known = this.#get(key);
    if (known !== undefined) return known;
    const predecessor = this.#local.core.draining(peerOf(key)).find((one) => usualKey(one.key) === key);
    const sibling =
      predecessor === undefined ? this.#clients.newest(peerOf(key)) : this.#peers.get(predecessor.key);
    const load = sibling?.load ?? this.#formerLoads.take(loadKeyOf(key));
    const peer = new Peer(key, load, {
      local: this.#local,
      writes: this.#writes,
      streams: this.#streams,
      queued: (which, priority) => this.#bulk.queued(which, priority),
      progressed: (which) => {
        this.#bulk.progressed(which);
        this.#closeIfAllDrained();
      },
    });
    this.#peers.set(key, peer);
    this.#clients.add(peer);
    this.#last = peer;
    return peer;
  }

  /** Fast path for the peer that was looked up last. Null: the message may need another route. */
  #samePeer(to: string): Peer | null {
    const last = this.#last;
    if (last === undefined || last.key !== to || last.connection === null || last.isLeaving) return null;
    return this.#local.phase === 'running' && this.#bulk.isUnused ? last : null;
  }

  /** The connection that a message goes to. Of the processes of a client, the newest gets it. */
  #keyOf(to: string, priority: number): string {
    return this.#clients.newest(to)?.key ?? this.#bulk.keyOf(to, priority);
  }

  /** The peer that a new message goes to, or why it cannot be reached. */
  #find(to: string, priority: number): Peer | ClusterError {
    return this.#reachable(this.#keyOf(to, priority)) ?? this.#whyUnreachable(to, priority);
  }

  /** Null for a peer that is unknown or cannot be reached. */
  #reachable(key: string): Peer | null {
    const { core, config, phase } = this.#local;
    if (phase !== 'running' && !this.#callsDuringDrain) return null;
    const known = this.#get(key);
    if (known !== undefined && known.connection !== null) return known.isLeaving ? null : known;
    if (phase !== 'running' || key === config.nodeId || isDrainingKey(key)) return null;
    const state = core.peer(key);
    if (state !== undefined && isShut(state)) {
      // Tells the breaker that a caller needs the peer, so that it is redialled as soon as the breaker allows it.
      if (state.breaker.in('open') && !state.breaker.context.isRequested)
        this.#local.dispatch({ type: 'NEEDED', peer: key });
      return null;
    }
    if (state?.session.in('interrupted') === true) return known ?? null;
    return this.#local.isListed(key) ? this.#getOrAdd(key) : null;
  }

  /** A handler is still running, and may need other nodes to finish. */
  get #callsDuringDrain(): boolean {
    return this.#local.phase === 'draining' && !this.#local.drain.isIdle;
  }

  /** As `#reachable`, but a post does not wait for the dial of a successor that may not exist: its sender would not learn of the loss. */
  #postable(key: string): Peer | null {
    const peer = this.#reachable(key);
    if (peer?.connection !== null || !this.#local.core.awaitsSuccessor(peer.session.peer)) return peer;
    peer.wake();
    return null;
  }

  #whyUnreachable(to: string, priority: number): ClusterError {
    const { core, phase } = this.#local;
    if (phase !== 'running' && !this.#callsDuringDrain) return transportClosed();
    const known = this.#get(this.#keyOf(to, priority));
    if (known?.isLeaving === true || core.awaitsSuccessor(to)) return refusalError(to, peerDraining);
    if (phase !== 'running') return notConnectedInDrain(to);
    return known?.session.refusal == null ? peerUnknown(to) : refusalError(to, known.session.refusal);
  }

  /** The peer of one of a node's connections: one that is not ready, if there is any. */
  #leastReady(to: string): Peer | null {
    const key = this.#keyOf(to, priorityIndex.Normal);
    const peer = this.#postable(key);
    const control =
      key !== to && !isClient(key) && peer?.session.isReady === true ? this.#reachable(to) : null;
    return control?.session.isReady === false ? control : peer;
  }

  // Effects of the core.

  #execute(effect: TransportEffect): void {
    const { isRecorded, touched } = this.#local;
    if (isRecorded && 'peer' in effect && effect.peer !== null) touched.add(effect.peer);
    switch (effect.type) {
      case 'attach':
        return this.#attach(effect);
      case 'peerUp':
        if (effect.resumed) this.metrics.reconnects.add();
        return this.#publish('up', effect.peer, effect.resumed ? 'resumed' : 'connected');
      case 'peerDown':
        return this.#peerDown(effect.peer, effect.refusal);
      case 'detach':
      case 'drain':
      case 'setAside':
      case 'lose':
      case 'failPendingCalls':
      case 'awaitPeer':
      case 'forget': {
        const peer = this.#peers.get(effect.peer);
        if (peer !== undefined) this.#perform(peer, effect);
        return;
      }
      case 'stream': {
        const stream = this.#streams.open.get(effect.stream);
        return stream?.owner.perform(stream, effect.action);
      }
      case 'stopped':
        this.#isDisconnected = true;
        return this.#stopIfDrained();
      case 'sendHello':
      case 'sendHelloAck': {
        const session = effect.resumes ? this.#peers.get(effect.peer)?.session : undefined;
        return this.#connections.greet(effect, session?.received ?? 0);
      }
      case 'dial':
      case 'sendRefused':
      case 'sendPing':
      case 'sendGoaway':
      case 'sendLastGoaway':
      case 'retire':
      case 'closeStream':
      case 'handshakeFailed':
        return this.#connections.execute(effect);
    }
  }

  #perform(peer: Peer, effect: Exclude<PeerEffect, { type: 'attach' | 'peerUp' | 'peerDown' }>): void {
    const bulk = this.#bulk;
    switch (effect.type) {
      case 'detach':
        return peer.detach();
      case 'drain':
        if (this.#local.phase === 'running') peer.isLeaving = true;
        return;
      case 'setAside':
        bulk.setAside(peer);
        this.#peers.delete(peer.key);
        this.#peers.set(effect.to, peer);
        if (this.#local.isRecorded) this.#local.touched.add(effect.to);
        peer.key = peer.session.key = effect.to;
        peer.isLeaving = true;
        return;
      case 'lose':
        return peer.lose(effect.why, effect.keepQueued, effect.refusal);
      case 'failPendingCalls':
        peer.failPendingCalls(effect.refusal);
        return bulk.ended(peer);
      case 'awaitPeer':
        peer.awaitPeer(effect.refusal, effect.isProbablyDead);
        if (!peer.isBusy) bulk.ended(peer);
        // Perhaps the peer cannot dial this node. So this side dials again when the breaker allows it.
        else if (effect.isProbablyDead) this.#local.dispatch({ type: 'NEEDED', peer: peer.key });
        return;
      case 'forget':
        bulk.ended(peer);
        peer.failPendingCalls(sessionOver);
        this.#peers.delete(peer.key);
        this.#clients.remove(peer);
        if (this.#clients.all(peerOf(peer.key)) === undefined)
          this.#formerLoads.store(loadKeyOf(peer.key), peer.load);
        this.#last = undefined;
        return bulk.forgotten(peer);
    }
  }

  #attach(attachment: Attachment): void {
    const connection = this.#connections.get(attachment.connection);
    if (connection === undefined) return;
    const peer = this.#getOrAdd(attachment.peer);
    if (!peer.attach(connection, attachment)) {
      const refusal = {
        code: 'TRANSPORT_PROTOCOL_ERROR',
        reason: 'the peer reports receiving frames that were never sent',
      };
      this.#local.dispatch({ type: 'PROTOCOL_ERROR', connection: connection.id, refusal });
      return;
    }
    this.#connections.admitted(connection, peer);
    const { capabilities, role } = attachment;
    const bootId = this.#local.core.peer(peer.key)?.bootId;
    if (role === 'node' && bootId != null)
      peer.probe(this.#local.admission?.admitted({ nodeId: peerOf(peer.key), bootId, capabilities }) ?? null);
    this.#bulk.attached(peer);
    peer.wake();
  }

  #peerDown(key: string, refusal: Refusal): void {
    const peer = this.#peers.get(key);
    const isIdle = refusal.code === connectionIdle.code;
    if (peer !== undefined && !isIdle) peer.session.refusal = refusal;
    if (!orderlyEnds.has(refusal.code)) this.metrics.connectionErrors.add();
    this.#publish('down', key, refusal.code);
    this.#closeIfAllDrained();
    // The peer has closed the connection as unused, at the moment when this side began to use it.
    if (isIdle && peer?.session.role === 'node' && peer.isBusy)
      this.#local.dispatch({ type: 'NEEDED', peer: key });
  }

  #publish(type: LineEvent['type'], key: string, reason: string): void {
    // Another process of this client is still connected.
    const others = type === 'down' ? [...(this.#clients.all(peerOf(key)) ?? [])] : [];
    if (others.some((peer) => peer.key !== key && peer.connection !== null)) return;
    const event = { type, peer: peerOf(key), line: lineOf(key), reason };
    for (const listener of this.#listeners)
      callUser(this.#local.log.logger, 'peer listener', listener, event);
  }

  // Shutdown.

  /** The last handler has finished, or the drain has timed out. Calls fail now, and connections close once they are flushed. */
  #finishDrain(): void {
    const { running } = this.#local.drain;
    if (running > 0)
      this.#local.log.warn('stopping with unfinished handlers', drainTimedOut, { handlers: running });
    for (const peer of this.#all()) peer.close(transportClosed());
    this.#closeIfAllDrained();
    for (const peer of this.#all()) peer.closeIfDrained();
    this.#stopIfDrained();
  }

  /** Ends the grace period early: if all connections close together, no message can start another handler. */
  #closeIfAllDrained(): void {
    const { drain } = this.#local;
    if (!drain.isInGracePeriod || !drain.isIdle) return;
    for (const peer of this.#peers.values()) if (peer.connection !== null && !peer.isDrained) return;
    drain.endGracePeriod();
    for (const peer of this.#all()) peer.closeIfDrained();
  }

  #stopIfDrained(): void {
    const { drain, phase } = this.#local;
    if (phase === 'draining' && this.#isDisconnected && drain.isIdle) this.#stop();
  }

  #stop(): void {
    this.#local.stop();
    const open = [...this.#streams.open.values()];
    this.#streams.open.clear();
    for (const stream of open) stream.lost(streamReset(stream.node, shutDown));
    this.#connections.stop();
    for (const peer of this.#all()) for (const call of peer.calls.all()) call.close();
    for (const done of this.#whenClosed.splice(0)) done();
  }

  #stopWithBug(error: unknown): void {
    const failure = bug(error);
    this.#local.log.logger.log('error', failure.line, { error });
    this.#listener?.close();
    this.#stop();
    callUser(this.#local.log.logger, 'onFailure callback', this.#local.ports.onFailure, failure);
  }

  /** What a trace shows of these peers in addition to their machines. */
  #view(keys: readonly string[]): TraceView {
    return Object.fromEntries(
      keys.map((key) => [`peer ${key}`, this.#peers.get(key)?.session.view() ?? null]),
    );
  }
}
