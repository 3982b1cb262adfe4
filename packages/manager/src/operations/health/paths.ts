/**
 * Monitors the network paths from this node, with gossip datagrams (which go directly to the peer and keep no
 * connection open) and with ordinary calls. Nodes exchange their measurements.
 */
import { type Clock, ClusterError, type Done, type MetricsRegistry, type Outcome } from '@cluster/core';
import type { HealthMonitor, HealthReport, PathHealth, ProbeAnswer, Prober } from '@cluster/health';
import type { Transport } from '@cluster/transport';
import type { MembershipPort } from '../../network/membership/ports.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { PathsPort } from './ports.ts';
import { asClusterError } from '../../base/errors.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { PathReport } from '../../network/messaging/health-schemas.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import { datagramsAmong } from './measured-peers.ts';
import type { MeasuredPath } from '../../base/types.ts';

/** The remaining time of a probe, which has two seconds, is for the connection. */
const datagramTimeoutMs = 1000;
const connectionTimeoutMs = 600;

/**
 * Probes by datagrams. Where a firewall blocks these, it uses the connection, if there is a direct one. With every probe it also dials a
 * peer that should be connected and is not: only reachable nodes get queries.
 */
export function pathProber(
  pings: Pick<MembershipPort, 'ping'>,
  messenger: Pick<MessengerComponent, 'ping' | 'isConnected'>,
  isDirect: (peer: string) => boolean,
  nodes: () => number = () => 1,
): Prober {
  return {
    probe: (peer, done, datagrams = 1) => {
      if (!messenger.isConnected(peer)) messenger.ping(peer, {}).catch(() => undefined);
      void (async () =>
        done(await measure(pings, messenger, isDirect, peer, datagramsAmong(nodes(), datagrams))))();
    },
  };
}

async function measure(
  pings: Pick<MembershipPort, 'ping'>,
  messenger: Pick<MessengerComponent, 'ping'>,
  isDirect: (peer: string) => boolean,
  peer: string,
  count: number,
): Promise<Outcome<ProbeAnswer>> {
  try {
    const train = await pings.ping(peer, { count, timeoutMs: datagramTimeoutMs });
    const answered = train.roundTripsMs.length;
    if (answered > 0) {
      const sorted = train.roundTripsMs.toSorted((a, b) => a - b);
      const roundTripMs = sorted[answered >> 1] as number;
      // Other software that speaks this gossip answers single pings only.
      const value =
        train.sent === 0 ? { roundTripMs } : { roundTripMs, datagrams: { sent: train.sent, answered } };
      return { ok: true, value };
    }
    if (!isDirect(peer)) return { ok: false, error: silent(peer) };
    return {
      ok: true,
      value: { roundTripMs: await messenger.ping(peer, { timeoutMs: connectionTimeoutMs }) },
    };
  } catch (error) {
    return { ok: false, error: asClusterError(error) };
  }
}

const silent = (peer: string): ClusterError =>
  new ClusterError({
    code: 'MANAGER_PEER_LOST',
    fault: 'environment',
    message: `${peer} did not respond to any probe datagram.`,
    advice: 'Check that the node is running, and that no firewall blocks UDP.',
  });

/** Returns the acknowledged bytes of a peer. They are read for all peers at once. */
export function acknowledgedBytes(
  transport: Pick<Transport, 'channels'>,
  clock: Clock,
): (peer: string) => number | null {
  let [read, readMs] = [new Map<string, number>(), -Infinity];
  return (peer) => {
    if (clock.nowMs() - readMs > 1000) {
      readMs = clock.nowMs();
      read = new Map();
      // A peer may have two connections.
      for (const { peer: to, acknowledgedBytes: bytes } of transport.channels())
        read.set(to, (read.get(to) ?? 0) + bytes);
    }
    return read.get(peer) ?? null;
  };
}

/** Returns a function that sends a number of bytes, and completes when the peer has received them. */
export const trainOver = (messenger: Pick<MessengerComponent, 'request'>) => {
  const send = async (peer: string, bytes: number): Promise<Outcome<void>> => {
    const options = { priority: 'Low', timeoutMs: 30_000 } as const;
    const reply = await tryControl(
      messenger,
      peer,
      controlMessages.pathTrain,
      new Uint8Array(bytes),
      options,
    );
    if (reply.type !== 'response') {
      const failure = asClusterError(reply.error);
      // A peer that rejects the message, as while it starts, has still read all of it.
      if (failure.code !== 'TRANSPORT_REMOTE_ERROR') return { ok: false, error: failure };
    }
    return { ok: true, value: undefined };
  };
  return (peer: string, bytes: number, done: Done<void>): void => {
    void (async () => done(await send(peer, bytes)))();
  };
};

export interface MeasuredPathsOptions {
  readonly monitor: HealthMonitor;
  readonly messenger: Pick<MessengerComponent, 'request' | 'handle' | 'onPeer'>;
  readonly pings: Pick<MembershipPort, 'heardMsAgo'>;
  readonly registry: MetricsRegistry;
}

const reportTimeoutMs = 1000;

export class MeasuredPaths implements PathsPort {
  readonly #options: MeasuredPathsOptions;
  readonly #connected = new Set<string>();

  constructor(options: MeasuredPathsOptions) {
    this.#options = options;
    const { messenger, monitor } = options;
    handleControl(messenger, controlMessages.pathReport, (report, { from }) => {
      this.#handleReport(from, report);
      return this.#report(monitor.report().doubted);
    });
    handleControl(messenger, controlMessages.pathTrain, () => undefined);
    messenger.onPeer(({ up, peer, reason }) => {
      if (up) this.#connected.add(peer);
      else this.#connected.delete(peer);
      // A lost connection is the first sign of a path that is down.
      if (!up && reason !== 'TRANSPORT_CONNECTION_IDLE' && monitor.failure === null) monitor.probeNow(peer);
    });
  }

  watch(peer: string): void {
    this.#options.monitor.watch(peer);
  }

  unwatch(peer: string): void {
    this.#options.monitor.unwatch(peer);
  }

  paths(): readonly PathHealth[] {
    return this.#options.monitor.paths();
  }

  measured(): readonly MeasuredPath[] {
    return this.#report([]).paths;
  }

  readonly beginCall = (peer: string): ((ok: boolean | null) => void) =>
    this.#options.monitor.beginCall(peer);

  measureBandwidth(peer: string): Promise<number> {
    return this.#options.monitor.measureBandwidth(peer);
  }

  failure(): ClusterError | null {
    return this.#options.monitor.failure;
  }

  stop(): void {
    void this.#options.monitor.stop();
  }

  /** Exchanges reports with all connected peers. It opens no connection. */
  tell({ doubted }: HealthReport): void {
    const report = this.#report(doubted);
    for (const peer of this.#connected) this.#exchange(peer, report, reportTimeoutMs).catch(() => undefined);
  }

  async ask(
    peer: string,
    { timeoutMs = reportTimeoutMs, signal }: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
  ): Promise<readonly MeasuredPath[]> {
    const report = this.#report(this.#options.monitor.report().doubted);
    return (await this.#exchange(peer, report, timeoutMs, signal)).paths;
  }

  async #exchange(
    peer: string,
    report: PathReport,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<PathReport> {
    const call = { priority: 'High', timeoutMs, signal } as const;
    const { messenger } = this.#options;
    const theirs = orThrow(await tryControl(messenger, peer, controlMessages.pathReport, report, call));
    this.#handleReport(peer, theirs);
    return theirs;
  }

  #handleReport(from: string, { paths, doubted }: PathReport): void {
    const { monitor } = this.#options;
    if (monitor.failure === null) monitor.receiveReport(from, { links: paths, doubted });
  }

  #report(doubted: readonly string[]): PathReport {
    const { monitor, pings } = this.#options;
    const paths = monitor.paths().map((path) => ({
      peer: path.peer,
      state: path.state,
      averageMs: path.averageMs,
      p99Ms: path.p99Ms,
      roundTripMs: path.smoothedMs,
      packetLoss: path.packetLoss,
      bandwidthMbps: path.bandwidthMbps,
      score: path.score,
      work: path.work,
      relay: path.relay,
      relaySavesMs: path.relaySavesMs,
      heardMsAgo: pings.heardMsAgo(path.peer),
    }));
    return { paths, doubted: [...doubted] };
  }

  /** Totals, and the same by peer: `packet_loss_rate{peer="n2"}`. */
  metrics(): Readonly<Record<string, number>> {
    const { monitor, registry } = this.#options;
    const paths = monitor.paths();
    const { checks, failedChecks, routeOptimizations } = monitor.totals;
    const count = (state: PathHealth['state']): number => paths.filter((path) => path.state === state).length;
    const valuesOf = (of: (path: PathHealth) => number | null): readonly number[] =>
      paths.map(of).filter((value) => value !== null);
    const byPeer: Record<string, number> = {};
    for (const { peer, averageMs, packetLoss, bandwidthMbps } of paths) {
      const counted = (name: string): number => registry.value(name, { peer });
      const figures = {
        health_checks: counted('health_checks'),
        failed_health_checks: counted('failed_health_checks'),
        average_latency_ms: averageMs,
        packet_loss_rate: packetLoss,
        bandwidth_mbps: bandwidthMbps,
        route_optimizations: counted('route_optimizations'),
      };
      // Unknown figures are left out.
      for (const [name, value] of Object.entries(figures))
        if (value !== null) byPeer[`${name}{peer="${peer}"}`] = value;
    }
    return {
      health_checks: checks,
      failed_health_checks: failedChecks,
      average_latency_ms: mean(valuesOf(({ averageMs }) => averageMs)),
      p99_latency_ms: Math.max(0, ...valuesOf(({ p99Ms }) => p99Ms)),
      packet_loss_rate: mean(valuesOf(({ packetLoss }) => packetLoss)),
      bandwidth_mbps: valuesOf(({ bandwidthMbps }) => bandwidthMbps).reduce((sum, mbps) => sum + mbps, 0),
      route_optimizations: routeOptimizations,
      paths_watched: paths.length,
      paths_up: count('up'),
      paths_degraded: count('degraded'),
      paths_down: count('down'),
      ...byPeer,
    };
  }
}

const mean = (values: readonly number[]): number =>
  values.length === 0 ? 0 : values.reduce((sum, value) => sum + value, 0) / values.length;
