/**
 * Adapts the streams of a simulated network to the transport, also over relays. Each end first sends a line with its identity, in
 * place of the certificate that a real node presents.
 */
import {
  type Address,
  type Clock,
  ClusterError,
  type Done,
  type Duplex,
  type DuplexHandlers,
  type DuplexPort,
} from '@cluster/core';
import { asClusterError, formatDuration } from '@cluster/core/support';
import type {
  PeerDirectory,
  Place,
  SecureStream,
  SecureStreamPort,
  Transport,
  TransportStream,
} from '@cluster/transport';
import type { Attempt } from '@cluster/transport/engine';
import { dialPlace, type Relay } from '@cluster/transport/support';

/** The type of the streams to a relay, as between real nodes. */
const relayStreamType = 63;
const relayTimeoutMs = 3000;
const lineEnd = 10;

/** As the TLS streams of a real node report it. Callers fail over by this code. */
const connectFailed = (message: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CONNECT_FAILED',
    fault: 'environment',
    message,
    advice: 'Check that the peer is running and that its address is correct.',
  });

const noHandlers: DuplexHandlers = {
  onData: () => undefined,
  onEnd: () => undefined,
  onClose: () => undefined,
};

export interface SimulatedStreamsOptions {
  readonly clock: Clock;
  readonly streams: DuplexPort;
  readonly nodeId: string;
  readonly clusterName: string;
  /** Default `node`. */
  readonly role?: 'node' | 'client';
}

/** The secure streams of a simulated node or client. */
export class SimulatedStreams implements SecureStreamPort {
  readonly #options: SimulatedStreamsOptions;
  /** Cancels each dial, by its callback. */
  readonly #cancels = new WeakMap<Done<SecureStream>, () => void>();
  /** The transport that carries streams to relays; null if relays are off. */
  #transport: Transport | null = null;

  constructor(options: SimulatedStreamsOptions) {
    this.#options = options;
  }

  /** From now on, this node reaches others over relays, and is a relay for others. */
  relayOver(transport: Transport, directory: PeerDirectory): void {
    this.#transport = transport;
    const serve = (stream: TransportStream): void => {
      const from = duplexOf(stream, { host: '', port: 0 });
      readLine(from, (name) => {
        const place = directory.lookup(name ?? '');
        if (place === undefined) return from.destroy();
        const early: Uint8Array[] = [];
        from.handlers = { ...noHandlers, onData: (bytes) => void early.push(bytes) };
        // As on a real node, a relay connects to the target directly, and never through the relay that its own directory names.
        const { host, port } = place;
        this.#options.streams.dial({ host, port }, into(from), relayTimeoutMs, (outcome) => {
          if (!outcome.ok) return from.destroy();
          for (const bytes of early) outcome.value.write(bytes);
          from.handlers = into(outcome.value);
        });
      });
    };
    transport.handleStream(relayStreamType, serve, { roles: ['node'] });
  }

  listen(
    local: Address,
    accept: (stream: SecureStream) => void,
    _reject: unknown,
    done: Parameters<DuplexPort['listen']>[2],
  ): void {
    const introduce = (stream: Duplex): void =>
      this.#introduce(stream, undefined, (secure) => {
        if (secure !== null) accept(secure);
      });
    this.#options.streams.listen(local, introduce, done);
  }

  dial(remote: Place, handlers: DuplexHandlers, timeoutMs: number, done: Done<SecureStream>): void {
    const { clock, streams } = this.#options;
    const transport = this.#transport;
    const attempt =
      (open: (opened: Done<Duplex>) => void, relay?: string): Attempt<SecureStream, ClusterError> =>
      (end) => {
        let stream: Duplex | null = null;
        let isOver = false;
        const stop = (): void => {
          isOver = true;
          timer.cancel();
        };
        const abandon = (): void => {
          stop();
          stream?.destroy();
        };
        const fail = (message: string): void => {
          if (isOver) return;
          abandon();
          end({ ok: false, error: connectFailed(message) });
        };
        const silent = `${remote.host} did not answer within ${formatDuration(timeoutMs)}.`;
        const timer = clock.setTimer(timeoutMs, () => fail(silent));
        open((outcome) => {
          if (!outcome.ok) return fail(outcome.error.message);
          stream = outcome.value;
          if (isOver) return stream.destroy();
          this.#introduce(stream, relay, (secure) => {
            if (secure === null) return fail(silent);
            stop();
            secure.handlers = handlers;
            end({ ok: true, value: secure });
          });
        });
        return abandon;
      };
    const direct = attempt((opened) => streams.dial(remote, noHandlers, timeoutMs, opened));
    const relayed = ({ through, to }: Relay): Attempt<SecureStream, ClusterError> =>
      attempt((opened) => {
        let stream: Duplex;
        try {
          stream = duplexOf((transport as Transport).openStream(through, relayStreamType), remote);
        } catch (error) {
          return opened({ ok: false, error: asClusterError(error) });
        }
        writeLine(stream, to);
        opened({ ok: true, value: stream });
      }, through);
    this.#cancels.set(done, dialPlace(remote, { direct, relayed: transport && relayed }, clock, done));
  }

  cancelDial(done: Done<SecureStream>): void {
    this.#cancels.get(done)?.();
  }

  /** Sends this node's identity, and waits for that of the other end. Null: the stream ended first. */
  #introduce(stream: Duplex, relay: string | undefined, done: (secure: SecureStream | null) => void): void {
    const { clusterName, nodeId, role } = this.#options;
    readLine(stream, (line) => {
      if (line === null) return done(null);
      const [cluster = '', id = '', peerRole = 'node'] = line.split(' ');
      const identity = { clusterName: cluster, role: peerRole as 'node' | 'client', id };
      done(Object.assign(stream, { relay, certified: { identity, refusal: null } }));
    });
    writeLine(stream, `${clusterName} ${nodeId}${role === undefined ? '' : ` ${role}`}`);
  }
}

const writeLine = (stream: Duplex, line: string): void =>
  void stream.write(new TextEncoder().encode(`${line}\n`));

/** Reads the first line; null when the stream ends before. What follows goes to the handlers that `done` sets. */
function readLine(stream: Duplex, done: (line: string | null) => void): void {
  const received: number[] = [];
  const ended = (): void => done(null);
  stream.handlers = {
    onData: (bytes) => {
      received.push(...bytes);
      const end = received.indexOf(lineEnd);
      if (end === -1) return;
      done(new TextDecoder().decode(Uint8Array.from(received.slice(0, end))));
      if (end + 1 < received.length) stream.handlers.onData(Uint8Array.from(received.slice(end + 1)));
    },
    onEnd: ended,
    onClose: ended,
  };
}

/** Forwards to another stream. */
const into = (stream: Duplex): DuplexHandlers => ({
  onData: (bytes) => void stream.write(bytes),
  onEnd: () => stream.end(),
  onClose: (error) => (error === null ? stream.end() : stream.destroy()),
});

function duplexOf(stream: TransportStream, remote: Address): Duplex {
  const duplex: Duplex = {
    remote,
    handlers: noHandlers,
    write: (bytes) => {
      stream.write(bytes).catch(() => undefined);
      return true;
    },
    end: () => stream.end(),
    destroy: () => stream.reset(),
  };
  const read = async (): Promise<void> => {
    try {
      for await (const bytes of stream) duplex.handlers.onData(bytes);
      duplex.handlers.onEnd();
    } catch (error) {
      duplex.handlers.onClose(error as ClusterError);
    }
  };
  void read();
  return duplex;
}
