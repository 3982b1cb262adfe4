/**
 * Simulates the transport: several nodes with the whole engine communicate while connections break, stall and stay half
 * open, and processes crash, freeze and leave. Half of those that leave drain beside their successor. Timings are a tenth of the defaults, so that more happens in a run.
 *
 * After all faults have ended, every waiting message must be delivered, every call must succeed, and two nodes must
 * have only the connections that they need. Finally one node is replaced while it is working.
 */
import { type Logger, MetricsRegistry } from '@cluster/core';
import { nemesis, type NemesisOptions, type NodePorts, type Process, World } from '@cluster/sim';
import type { TransportConfigInput } from '@cluster/transport';
import { TransportEngine } from '@cluster/transport/engine';
import { pass, passForever, type Scenario, until } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { ofNode, onLink } from '../subjects.ts';
import { TransportChecker } from './checker.ts';
import type { TransportMutant } from './mutants.ts';
import { secureStreams } from './secure-streams.ts';
import { tailPacker } from './tail-packer.ts';
import { Talker, usualEveryMs } from './talker.ts';

const clusterName = 'sim';
const port = 7947;
const sizes = [2, 3, 3, 4];
const faultsMs = 4000;
const slowRate = 0.3;
/** The mean time between two messages of all nodes together, while a person watches. */
const watchedEveryMs = 20;
// The longest of: a backoff, a resumption that does not come, a handler that takes its time.
const drainMs = 15_000;
const calmCallMs = 2000;
const restMs = 1500;

/** The processes of a node are numbered: a restart adds one, and a successor this much. */
const generationStep = 100;

const nameWithout = 'n3';

const config = {
  messageBytesMax: 262_144,
  streamWindowBytes: 131_072,
  sessionWindowBytes: 262_144,
  queueMessagesMax: 128,
  queueBytesMax: 524_288,
  inFlightBytesMin: 16_384,
  inFlightDelayMs: 0,
  windowMessages: 64,
  callsMax: 96,
  streamsMax: 8,
  controlFramesMax: 64,
  streamBufferBytes: 16_384,
  streamBufferBytesMax: 24_576,
  streamsBufferBytes: 65_536,
  inboundCallsMax: 12,
  bulkConnection: true,
  bulkAfterBytes: 20_000,
  bulkAfterMs: 5,
  requestTimeoutMs: 1500,
  dialTimeoutMs: 300,
  handshakeTimeoutMs: 300,
  keepaliveIdleMs: 300,
  pingTimeoutMs: 200,
  writeTimeoutMs: 250,
  idleCloseMs: 1000,
  renewAfterRecords: 70,
  backoffMinMs: 5,
  backoffMaxMs: 500,
  resumeTimeoutMs: 2500,
  drainTimeoutMs: 400,
} satisfies Partial<TransportConfigInput>;

const counted = [
  'posts',
  'calls',
  'arrivals',
  'pings',
  'answers',
  'chunkedMessages',
  'compressedMessages',
  'bulkConnections',
  'bulkResumed',
  'streamsBegun',
  'streamsAccepted',
  'streamsEnded',
  'streamsGivenUp',
  'streamsLost',
  'streamWindowsGrown',
  'streamsUnread',
  'refusedByBackpressure',
  'givenUpSafely',
  'maybeDelivered',
  'timeouts',
  'aborts',
  'overloads',
  'remoteErrors',
  'sessionsBegun',
  'sessionsResumed',
  'resends',
  'heldBack',
  'simultaneousDials',
  'silentPeers',
  'deafPeers',
  'unusedConnections',
  'breakersOpened',
  'breakersProbed',
  'renewals',
  'goodbyes',
  'successors',
  'successorsReachedInDrain',
  'crashes',
  'restarts',
  'streamsStalled',
  'streamsBroken',
  'partitions',
  'cuts',
  'pauses',
  'slowdowns',
];

/** Events that are too rare to be required of so few seeds. */
const rare = ['simultaneousBulkDials', 'streamWritesRefused'];

const countersByReason: Readonly<Record<string, string>> = {
  TRANSPORT_PEER_SILENT: 'silentPeers',
  TRANSPORT_WRITE_STALLED: 'deafPeers',
  TRANSPORT_CONNECTION_IDLE: 'unusedConnections',
};

interface Running {
  readonly engine: TransportEngine;
  readonly metrics: MetricsRegistry;
  readonly talker: Talker;
  /** Those of the simulated machine, which a successor shares. */
  readonly ports: NodePorts;
  phase: 'running' | 'draining' | 'closed';
}

class TransportRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #checker: TransportChecker;
  readonly #mutant: TransportMutant | null;
  readonly #running = new Map<string, Running>();
  /** Processes may be slow in this run. In all other runs, deadlines must be met to the millisecond. */
  readonly #mayBeSlow: boolean;
  readonly #isWatched: boolean;
  readonly #generations = new Map<string, number>();
  #talking = true;

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: TransportMutant | null) {
    this.#world = new World({ seed, trace, network: { streamPatienceMs: 1200, ...watched } });
    this.#isWatched = watched !== undefined;
    started(this.#world);
    this.#mutant = mutant;
    this.#mayBeSlow = this.#world.prng.chance(slowRate) && !this.#isWatched;
    const drawn = this.#world.prng.pick(sizes) ?? 3;
    const size = nodes ?? drawn;
    this.#names = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    this.#checker = new TransportChecker(this.#world, this.#names, { ...config, peersMax: size - 1 });
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    const { prng } = world;
    for (const name of this.#names) world.spawn(name, (ports) => this.#boot(ports));
    if (this.#isWatched) return yield* passForever();
    const options: NemesisOptions = {
      nodes: this.#names,
      durationMs: faultsMs,
      everyMs: 250,
      lastsMaxMs: 1200,
      weights: { crashAtDisk: 0, crashTwice: 0, slow: this.#mayBeSlow ? 2 : 0 },
    };
    world.schedule(nemesis(prng, options));
    for (let atMs = prng.exponential(1500); atMs < faultsMs; atMs += prng.exponential(1500)) {
      world.after(atMs, () => this.#goodbye(prng.pick(this.#names) ?? ''));
    }
    yield* pass(faultsMs);
    yield* this.#settle();
    for (const name of this.#names) this.#count(name);
    return { steps: world.steps, coverage: pickCounts(world, [...counted, ...rare]) };
  }

  /** Checks what must finally happen after all faults have ended. */
  *#settle(): Scenario {
    this.#talking = false;
    yield* this.#demand('what waits is delivered when the network is whole', drainMs, () =>
      this.#names.every((name) => this.#isIdle(name)),
    );
    // Unreachable peers are not dialled for a while, and half-open connections have not been noticed yet.
    yield* pass(restMs);
    yield* this.#demand('nobody holds a connection that nobody uses', drainMs, () =>
      [...this.#running.values()].every(({ metrics }) => metrics.value('connections_open') === 0),
    );
    let asked = 0;
    let answered = 0;
    for (const [name, { talker }] of this.#running) {
      for (const to of this.#names.filter((other) => other !== name)) {
        asked += talker.askAll(to, calmCallMs, () => answered++);
      }
    }
    yield* this.#demand('in calm every call is answered', calmCallMs, () => answered === asked);
    yield* this.#demand('nobody holds more connections than it needs', drainMs, () =>
      [...this.#running.values()].every(({ engine, metrics }) => {
        const lines = engine.peers().filter(({ pool }) => pool === 'connected');
        const others = lines.filter(({ line }) => line === 'control').length;
        return others === this.#names.length - 1 && metrics.value('connections_open') === lines.length;
      }),
    );
    for (const [name, { metrics, talker }] of this.#running) {
      // The handlers of a predecessor's messages can overload a receiver, which then rejects posts.
      const rejected = metrics.value('posts_refused', { reason: 'overloaded' });
      const told = metrics.value('messages_dropped') + rejected - talker.refusedPosts;
      const missing = this.#checker.missing(talker.sender);
      if (missing > told)
        this.#world.fail(
          'what is dropped is told',
          `${name} misses ${missing} and was told of ${told}`,
          ofNode(name),
        );
    }
    yield* this.#farewell();
  }

  /** A node that leaves must finish the requests that it has received, and may call its peers meanwhile. Its successor gets the new ones. */
  *#farewell(): Scenario {
    const leaver = this.#world.prng.pick(this.#names) ?? '';
    let asked = 0;
    let answered = 0;
    for (const [name, { talker }] of this.#running) {
      if (name !== leaver) asked += talker.askSlowly(leaver, config.drainTimeoutMs / 2, () => answered++);
    }
    yield* pass(50);
    let closed = false;
    const old = this.#running.get(leaver) as Running;
    this.#drain(old, () => (closed = true));
    this.#succeed(old);
    // Until the peers have the GOAWAY.
    yield* pass(40);
    for (const [name, { talker }] of this.#running) {
      if (name === leaver) continue;
      asked += old.talker.askSlowly(name, 0, () => answered++);
      asked += talker.askSlowly(leaver, 0, () => answered++);
    }
    const others = this.#names.length - 1;
    const { engine: successor } = this.#running.get(leaver) as Running;
    yield* this.#demand(
      'a successor is reached during the drain',
      config.drainTimeoutMs / 4,
      () => successor.channels().filter(({ requestsReceived }) => requestsReceived > 0).length === others,
    );
    yield* this.#demand(
      'who says goodbye finishes what was asked',
      config.drainTimeoutMs + 1000,
      () => closed,
    );
    if (answered !== asked)
      this.#world.fail(
        'who says goodbye finishes what was asked',
        `${leaver}: ${answered} of ${asked}`,
        ofNode(leaver),
      );
    yield* pass(0);
  }

  #isIdle(name: string): boolean {
    const running = this.#running.get(name);
    if (running === undefined || running.talker.pending > 0 || running.talker.streams.open > 0) return false;
    return running.engine.peers().every(({ queued, unacknowledged }) => queued + unacknowledged === 0);
  }

  /** Where progress is most likely missing: a link with undelivered messages, or else a node with open work or connections. */
  #stuck(): ReturnType<typeof ofNode> | undefined {
    for (const [name, { engine }] of this.#running) {
      const waiting = engine.peers().find(({ queued, unacknowledged }) => queued + unacknowledged > 0);
      if (waiting !== undefined) return onLink(name, waiting.peer);
    }
    const names = [...this.#running.keys()];
    const name =
      names.find((one) => !this.#isIdle(one)) ??
      names.find((one) => this.#running.get(one)?.metrics.value('connections_open') !== 0);
    return name === undefined ? undefined : ofNode(name);
  }

  *#demand(what: string, withinMs: number, isTrue: () => boolean): Scenario {
    if (yield* until(isTrue, withinMs)) return;
    const world = this.#world;
    const states = [...this.#running].map(([name, { engine, talker }]) => {
      const peers = engine.peers().map((one) => JSON.stringify(one));
      return `${name}: ${talker.pending} pending, ${talker.streams.open} streams, ${peers.join(' ')}`;
    });
    world.fail(what, `not within ${withinMs} ms; ${states.join('; ')}`, this.#stuck());
    yield* pass(0);
  }

  #goodbye(name: string): void {
    const world = this.#world;
    if (!world.isUp(name) || world.isPaused(name)) return;
    world.counters.add('goodbyes');
    const old = this.#running.get(name);
    if (old?.phase !== 'running') return;
    if (world.prng.chance(0.5)) {
      this.#drain(old, () => undefined);
      old.ports.clock.setTimer(world.prng.below(60), () => this.#succeed(old));
      return;
    }
    this.#drain(old, () => {
      // After the current event, because a process cannot be stopped from inside its own callback.
      world.after(1, () => {
        if (this.#running.get(name) !== old) return;
        world.stop(name);
        world.after(200, () => world.restart(name));
      });
    });
  }

  #drain(running: Running, done: () => void): void {
    const { engine, talker, ports } = running;
    const startMs = ports.clock.nowMs();
    running.phase = 'draining';
    engine.close(() => {
      running.phase = 'closed';
      // Less one millisecond, for rounding.
      if (talker.handling > 0 && ports.clock.nowMs() - startMs < config.drainTimeoutMs - 1)
        this.#world.fail(
          'a drain waits for its handlers',
          `${talker.sender} stopped with ${talker.handling} running`,
          ofNode(ports.name),
        );
      done();
    });
  }

  /** Starts the next process on the port that a draining one has freed. */
  #succeed({ ports }: Running): void {
    this.#world.counters.add('successors');
    this.#generations.set(ports.name, (this.#generations.get(ports.name) ?? 0) + 1);
    // A trace has room for one transport per node.
    this.#boot({ ...ports, seed: ports.seed + 1, tracer: undefined });
  }

  #boot(ports: NodePorts): Process {
    const { name, host } = ports;
    const generation = this.#generations.get(name) ?? 0;
    const incarnation = ports.incarnation + generation * generationStep;
    const world = this.#world;
    this.#count(name);
    this.#checker.gone(name);
    const metrics = new MetricsRegistry();
    const streams = secureStreams(ports.streams, clusterName, (address) =>
      this.#names.find((one) => world.addressOf(one) === address),
    );
    const engine = new TransportEngine(
      {
        nodeId: name,
        clusterName,
        bind: { host, port },
        ...config,
        // One node has compression off, so the others do not compress for it either.
        compression: name === nameWithout ? 'off' : 'deflate',
        ...this.#mutant?.config,
      },
      {
        clock: this.#mutant?.clock?.(ports.clock) ?? ports.clock,
        streams: this.#mutant?.streams?.(streams, world.prng) ?? streams,
        directory: { lookup: (id) => ({ host: world.addressOf(id), port }) },
        seed: ports.seed,
        bootId: `${name}-${incarnation}`,
        compressor: this.#mutant?.compressor ?? tailPacker,
        metrics,
        tracer: ports.tracer,
        logger: this.#logger(name),
      },
    );
    const talker = new Talker(world, this.#checker, { ...ports, incarnation }, this.#names, engine, {
      isTalking: () => this.#talking && running.phase !== 'closed',
      generation,
      mayBeSlow: this.#mayBeSlow,
      everyMs: this.#isWatched ? watchedEveryMs * this.#names.length : usualEveryMs,
    });
    const running: Running = { engine, metrics, talker, ports, phase: 'running' };
    this.#running.set(name, running);
    this.#checker.started(name, engine);
    engine.onPeer(({ type, peer, line, reason }) => {
      if (type === 'up' && reason === 'connected') this.#checker.sessionBegan(name, `${peer} ${line}`);
      if (type === 'up' && running.phase !== 'running')
        world.fail('a draining process opens no connection', `${name} to ${peer}`, onLink(name, peer));
      if (type === 'up' && engine.peers().some((one) => one.peer === peer && one.isDraining === true))
        world.counters.add('successorsReachedInDrain');
      if (type === 'up' && line === 'bulk')
        world.counters.add(reason === 'resumed' ? 'bulkResumed' : 'bulkConnections');
      if (type === 'up') world.counters.add(reason === 'resumed' ? 'sessionsResumed' : 'sessionsBegun');
      const counter = countersByReason[reason];
      if (counter !== undefined) world.counters.add(counter);
    });
    engine.start((outcome) => {
      if (outcome.ok) talker.begin();
      else world.fail('a node starts', `${name}: ${outcome.error.line}`, ofNode(name));
    });
    return {};
  }

  /** Adds the counters of a process when it ends. */
  #count(name: string): void {
    const running = this.#running.get(name);
    if (running === undefined) return;
    this.#running.delete(name);
    const { counters } = this.#world;
    counters.add('resends', running.metrics.value('resends'));
    counters.add('compressedMessages', running.metrics.value('messages_expanded'));
    counters.add('heldBack', running.metrics.value('in_flight_stalls'));
  }

  /** A node logs `error` only when it has stopped because of a bug. */
  #logger(name: string): Logger {
    return {
      log: (level, message, fields) => {
        if (level === 'error')
          this.#world.fail('no node stops by itself', `${name}: ${message}`, ofNode(name));
        if (message === 'closing connection: protocol violation by peer')
          this.#world.fail(
            'nobody breaks the protocol',
            `${name}: ${String(fields?.['reason'])}`,
            ofNode(name),
          );
      },
    };
  }
}

/** The world with a planted bug. */
export const transportWorldWith = (mutant: TransportMutant | null): WorldKind =>
  playedKind({
    name: 'transport',
    mustHappen: counted,
    begin: (seed, options) => new TransportRun(seed, options, mutant).play(),
  });

export const transportWorld: WorldKind = transportWorldWith(null);
