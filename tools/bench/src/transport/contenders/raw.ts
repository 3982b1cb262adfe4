/** The baseline: frames over node:net, and over node:tls with mTLS. */
import { connect as connectPlain, createServer as createPlain, type Server, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTls, type SecureContextOptions } from 'node:tls';
import type { Address } from '@cluster/core';
import type { Contender, Credentials } from '../contender.ts';
import { duplexStream, frameLink, serveFrames } from './framing.ts';

/** The same options as the transport's. */
export const tlsOptions = ({ ca, cert, key }: Credentials): SecureContextOptions => ({
  ca,
  cert,
  key,
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256',
});

export const listening = (server: Server): Promise<{ readonly address: Address }> =>
  new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      const port = typeof address === 'object' && address !== null ? address.port : 0;
      resolve({ address: { host: '127.0.0.1', port } });
    });
  });

const connected = (socket: Socket, event: string): Promise<Socket> =>
  new Promise((resolve, reject) => {
    socket.once('error', reject).once(event, () => resolve(socket));
  });

const overTls = (reuses: boolean): Contender => ({
  copies: reuses,
  listen: ({ tls }, receive) => {
    const options = { ...tlsOptions(tls), requestCert: true, rejectUnauthorized: true, noDelay: true };
    return listening(createTls(options, (socket) => serveFrames(duplexStream(socket), receive, reuses)));
  },
  connect: async ({ tls }, { host, port }, onAnswer) => {
    const socket = connectTls({ ...tlsOptions(tls), host, port });
    socket.setNoDelay(true);
    return frameLink(duplexStream(await connected(socket, 'secureConnect')), onAnswer, reuses);
  },
});

export const rawTls = overTls(true);

const fresh = overTls(false);

/**
 * Only what the transport's first example requires: a new buffer for each message at both ends, and a promise and a deadline for
 * each request.
 */
export const freshTls: Contender = {
  ...fresh,
  connect: async (place, server, onAnswer) => {
    const waiting: { readonly resolve: (bytes: Uint8Array) => void; readonly dueMs: number }[] = [];
    const link = await fresh.connect(place, server, (bytes) => waiting.shift()?.resolve(bytes));
    const ask = (bytes: Uint8Array): void => {
      const dueMs = performance.now() + 5000;
      void new Promise<Uint8Array>((resolve) => void waiting.push({ resolve, dueMs })).then(onAnswer);
      link.ask(bytes);
    };
    return { ...link, ask };
  },
};

export const rawNet: Contender = {
  copies: true,
  listen: (_place, receive) =>
    listening(createPlain({ noDelay: true }, (socket) => serveFrames(duplexStream(socket), receive, true))),
  connect: async (_place, { host, port }, onAnswer) => {
    const socket = connectPlain({ host, port, noDelay: true });
    return frameLink(duplexStream(await connected(socket, 'connect')), onAnswer, true);
  },
};
