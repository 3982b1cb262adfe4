// When a silent WebSocket is closed. Each `timeout` of the socket stands for ten seconds without traffic.
import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it, vi } from 'vitest';
import type { WebSocket } from 'ws';
import { MemoryBudget } from '../src/node/server/memory-budget.ts';
import type { ServerLimits } from '../src/node/server/limits.ts';
import { WebSocketChannel } from '../src/node/server/websocket-channel.ts';

function channelOf() {
  const socket = Object.assign(new EventEmitter(), {
    writableLength: 0,
    destroyed: false,
    setTimeout: (): unknown => socket,
  });
  const calls = { ping: vi.fn(), terminate: vi.fn(), pause: vi.fn(), isPaused: false };
  const webSocket = Object.assign(new EventEmitter(), calls);
  const limits = {
    requests: new MemoryBudget(1),
    responses: new MemoryBudget(1),
    authenticate: (): void => undefined,
  };
  const owner = { onMessage: (): void => undefined, hasCursors: () => false, isInTransaction: () => false };
  const channel = new WebSocketChannel(
    webSocket as unknown as WebSocket,
    socket as unknown as Socket,
    limits as unknown as ServerLimits,
    owner,
  );
  channel.authenticate(null);
  const silence = (seconds: number): void => {
    for (let passed = 0; passed < seconds; passed += 10) socket.emit('timeout');
  };
  return { ...calls, channel, limits, silence, socket };
}

it('pings a silent client, and closes the socket if it does not answer', () => {
  const { ping, silence, socket, terminate } = channelOf();
  silence(80);
  socket.emit('data', Buffer.alloc(6));
  silence(80);
  expect([ping.mock.calls.length, terminate.mock.calls.length]).toEqual([4, 0]);
  silence(10);
  expect(terminate).toHaveBeenCalledOnce();
});

it('keeps the socket of a client that waits for a response', () => {
  const { channel, silence, terminate } = channelOf();
  channel.hold(100);
  silence(3600);
  expect(terminate).not.toHaveBeenCalled();
});

it('closes a socket that has stopped reading as soon as another waits for memory', () => {
  const { channel, limits, silence, socket, terminate } = channelOf();
  channel.hold(100);
  socket.writableLength = 8e6;
  limits.responses.lease(channel.socket, null).tryResize(8e6);
  silence(120);
  expect(terminate).not.toHaveBeenCalled();
  void limits.responses
    .lease({ destroyed: false, destroy: () => undefined }, null)
    .resize(8e6)
    .catch(() => undefined);
  silence(10);
  expect(terminate).toHaveBeenCalledOnce();
});
