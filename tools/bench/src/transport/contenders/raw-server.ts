/** A server for frames over TLS that may send unsolicited frames. */
import { createServer } from 'node:tls';
import type { Address } from '@cluster/core';
import type { Contender, Link, Place } from '../contender.ts';
import { duplexStream, frameReader, FrameWriter } from './framing.ts';
import { listening, rawTls, tlsOptions } from './raw.ts';

export interface Frames {
  readonly address: Address;
  receive: (bytes: Uint8Array) => void;
  /** Sends to every connected client. */
  broadcast(bytes: Uint8Array): void;
}

export async function framesOver({ tls }: Place): Promise<Frames> {
  const writers: FrameWriter[] = [];
  const options = { ...tlsOptions(tls), requestCert: true, rejectUnauthorized: true, noDelay: true };
  const server = createServer(options, (socket) => {
    const stream = duplexStream(socket);
    writers.push(new FrameWriter(stream));
    stream.onData(frameReader((bytes) => frames.receive(bytes)));
  });
  const { address } = await listening(server);
  const frames: Frames = {
    address,
    receive: () => undefined,
    broadcast: (bytes) => {
      for (const writer of writers) writer.push(bytes);
    },
  };
  return frames;
}

const ping = new Uint8Array(12);

/**
 * Carries only the server's pings, sent to all in one event loop turn, and their responses: the minimum needed to detect a silent
 * peer.
 */
export const pinging = (everyMs: number): Contender => ({
  copies: true,
  listen: async (place) => {
    const frames = await framesOver(place);
    setInterval(() => frames.broadcast(ping), everyMs);
    return { address: frames.address };
  },
  connect: async (place, server) => {
    const link: Link = await rawTls.connect(place, server, () => link.ask(ping));
    return link;
  },
});
