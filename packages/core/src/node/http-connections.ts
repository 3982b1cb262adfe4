/**
 * Limits what an HTTP server spends on connections that have not authenticated.
 *
 * `server.maxConnections` refuses the newest connection, so a program that leaks idle ones locks everyone out. Here the oldest idle
 * connection of the busiest address is closed instead, as the transport does with pending handshakes.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** Node parses all pipelined requests that it has read, at some kilobytes each, whether or not the client reads the responses. */
const pipelinedMax = { anonymous: 16, authenticated: 128 };

/** A TLS server reports the TCP socket of a new connection, and the TLS socket of a request. */
const portsOf = ({ remotePort, localAddress }: Socket): string => `${remotePort} ${localAddress}`;

interface Anonymous {
  readonly socket: Socket;
  requests: number;
}

/** The connections of an HTTP or HTTPS server. */
export class HttpConnections {
  readonly #anonymousMax: () => number;
  /** By remote address and by ports, oldest first. */
  readonly #anonymous = new Map<string, Map<string, Anonymous>>();
  #anonymousCount = 0;
  /** Requests in flight of the other connections. */
  readonly #requests = new WeakMap<Socket, { requests: number }>();

  /** @param anonymousMax how many connections may be unauthenticated now. */
  constructor(server: Server, anonymousMax: () => number) {
    this.#anonymousMax = anonymousMax;
    server.on('connection', (socket: Socket) => this.#accept(socket));
  }

  /** Counts a request until its response is sent. @returns false if it has closed the connection for too many pipelined requests. */
  admit({ socket }: IncomingMessage, response: ServerResponse): boolean {
    if (socket.destroyed) return false;
    const authenticated = this.#requests.get(socket);
    const counter = authenticated ?? this.#anonymous.get(socket.remoteAddress ?? '')?.get(portsOf(socket));
    const max = authenticated === undefined ? pipelinedMax.anonymous : pipelinedMax.authenticated;
    if (counter === undefined || ++counter.requests > max) {
      socket.destroy();
      return false;
    }
    response.once('finish', () => counter.requests--);
    return true;
  }

  /** The connection has authenticated, and is no longer closed for newer ones. */
  trust(socket: Socket): void {
    if (this.#requests.has(socket)) return;
    this.#requests.set(socket, this.#forget(socket.remoteAddress ?? '', portsOf(socket)) ?? { requests: 0 });
  }

  /** Also closes those in a TLS handshake or after a protocol upgrade, which `server.closeAllConnections()` does not know. */
  closeAnonymous(): void {
    for (const ofAddress of this.#anonymous.values())
      for (const { socket } of ofAddress.values()) socket.destroy();
  }

  #accept(socket: Socket): void {
    const [address, ports] = [socket.remoteAddress ?? '', portsOf(socket)];
    const max = Math.max(1, this.#anonymousMax());
    while (this.#anonymousCount >= max) this.#closeOne();
    this.#forget(address, ports)?.socket.destroy();
    const ofAddress = this.#anonymous.get(address) ?? new Map<string, Anonymous>();
    this.#anonymous.set(address, ofAddress.set(ports, { socket, requests: 0 }));
    this.#anonymousCount++;
    socket.once('close', () => {
      if (ofAddress.get(ports)?.socket === socket) this.#forget(address, ports);
    });
  }

  #closeOne(): void {
    const [address, busiest] = [...this.#anonymous].reduce((a, b) => (b[1].size > a[1].size ? b : a));
    let [victim = ''] = busiest.keys();
    for (const [ports, { requests }] of busiest) {
      if (requests > 0) continue;
      victim = ports;
      break;
    }
    this.#forget(address, victim)?.socket.destroy();
  }

  #forget(address: string, ports: string): Anonymous | undefined {
    const ofAddress = this.#anonymous.get(address);
    const found = ofAddress?.get(ports);
    if (ofAddress?.delete(ports) === true) this.#anonymousCount--;
    if (ofAddress?.size === 0) this.#anonymous.delete(address);
    return found;
  }
}
