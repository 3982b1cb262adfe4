import { Duplex } from 'node:stream';
import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { withTimeSlices } from '../src/node/fair-reads.ts';

const spin = (ms: number): void => {
  const untilMs = performance.now() + ms;
  while (performance.now() < untilMs);
};

it('a socket whose bytes are slow to process yields to other sockets, and loses no data', async () => {
  const handled: number[] = [];
  const socket = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const handle = withTimeSlices(socket as Socket, ([first = 0]) => {
    handled.push(first);
    spin(21);
  });
  socket.on('data', handle);
  const ended = new Promise((resolve) => socket.once('end', resolve));
  for (let number = 0; number < 4; number++) socket.push(Uint8Array.of(number));
  socket.push(null);
  const before: number[] = [];
  for (let turn = 0; handled.length < 4; turn++) {
    before.push(handled.length);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await ended;
  expect(handled).toEqual([0, 1, 2, 3]);
  // Other sockets had a turn after each of them.
  expect([...new Set(before)]).toEqual([0, 1, 2, 3]);
});
