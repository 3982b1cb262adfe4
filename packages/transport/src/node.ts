/** @packageDocumentation The transport on real sockets: TLS 1.3 over TCP. */
export type { TlsCredentials } from './node/credentials.ts';
export { NodeTransport } from './node/node-transport.ts';
export { readCredentials, startTransport, type StartPorts } from './node/start.ts';
export type { TransportOptions } from './node/start-options.ts';
