import { getEventListeners } from 'node:events';
import { CallbackList, wakingClock } from '@cluster/core/support';
import { SessionCalls } from '@cluster/sessions';
import { decodeSessionRequest } from '@cluster/sessions/internal';
import { answerKinds } from '@cluster/sessions/support';
import { CountingClock, encode, failure, ManualClock, settle } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { ClientSender } from '../../src/client/client-sender.ts';

const body = encode('1');

test.each([
  ['no id', ['', body, {}], 'sessionId'],
  ['an id that is too long', ['x'.repeat(257), body, {}], 'sessionId'],
  ['an id with half a character', ['s\uD83D', body, {}], 'sessionId'],
  ['text for bytes', ['s', '1', {}], 'request'],
  ['more than 1 MiB', ['s', new Uint8Array(2 ** 20 + 1), {}], 'request'],
  ['a signal that is none', ['s', body, { signal: 5 }], 'options.signal'],
  ['no number of milliseconds', ['s', body, { timeoutMs: Number.NaN }], 'options.timeoutMs'],
  ['text for milliseconds', ['s', body, { timeoutMs: '5' }], 'options.timeoutMs'],
  ['a mistyped option', ['s', body, { timeoutMS: 5 }], 'timeoutMS'],
  ['a number for options', ['s', body, 5], 'options'],
  ['null for options', ['s', body, null], 'options'],
])('%s is rejected with an error that names it, and nothing is sent', (_, values, name) => {
  const sent: unknown[] = [];
  const calls = new SessionCalls({
    clock: new ManualClock(),
    caller: 7,
    timeoutMs: 1000,
    idleMs: 1000,
    send: (request) => {
      sent.push(request);
      return () => undefined;
    },
  });
  expect(() => calls.call(...(values as [string, Uint8Array, object]))).toThrow(
    expect.objectContaining({ code: 'MANAGER_ARGUMENT_INVALID', message: expect.stringContaining(name) }),
  );
  // It times out before it starts.
  expect(() => calls.call('s', body, { timeoutMs: 0 })).toThrow(
    expect.objectContaining({ code: 'MANAGER_SESSION_TIMEOUT', retry: 'safe' }),
  );
  expect(sent).toEqual([]);
});

test('a call that is answered immediately leaves no listener on its signal', async () => {
  const calls = new SessionCalls({
    clock: new ManualClock(),
    caller: 7,
    timeoutMs: 1000,
    idleMs: 1000,
    send: (_request, listener) => {
      listener.onAnswer(answerKinds.answered, 1, body, 1);
      return () => undefined;
    },
  });
  const { signal } = new AbortController();
  expect(await calls.call('s', body, { signal })).toEqual(body);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test("a client's cancellation reaches the session through the node that it called", async () => {
  const sent: { readonly to: string; readonly isGivenUp: boolean; readonly number: number }[] = [];
  const sender = new ClientSender({
    clock: new ManualClock(),
    targets: () => ['a', 'b'],
    attemptTimeoutMs: 1000,
    messenger: {
      request: (to, _typeId, bytes) => {
        const { isGivenUp, number } = decodeSessionRequest(bytes);
        sent.push({ to, isGivenUp, number });
        return new Promise(() => undefined);
      },
    },
  });
  const calls = new SessionCalls({
    clock: new ManualClock(),
    caller: 7,
    timeoutMs: 1000,
    idleMs: 1000,
    send: (request, listener) => sender.send({ ...request, epoch: 3 }, listener),
  });
  const stop = new AbortController();
  const call = calls.call('s', body, { signal: stop.signal });
  stop.abort();
  await expect(call).rejects.toMatchObject({ code: 'MANAGER_ABORTED' });
  expect(sent).toEqual([
    { to: 'a', isGivenUp: false, number: 1 },
    { to: 'a', isGivenUp: true, number: 1 },
  ]);
});

test('a call that waits to retry fails as soon as its client has closed, and leaves no timer', async () => {
  const [clock, sleepers] = [new CountingClock(), new CallbackList()];
  let code = 'TRANSPORT_CONNECT_FAILED';
  const { send } = new ClientSender({
    clock: wakingClock(clock, sleepers),
    targets: () => ['a'],
    attemptTimeoutMs: 1000,
    messenger: { request: () => Promise.reject(failure(code, 'safe')) },
  });
  const calls = new SessionCalls({ clock, caller: 7, timeoutMs: 1000, idleMs: 1000, send });
  const outcome = calls.call('s', body, {}).catch((error: unknown) => error);
  await settle();
  expect(clock.waiting.size).toBe(1);
  code = 'TRANSPORT_CLOSED';
  sleepers.runAll();
  await settle();
  expect(clock.waiting.size).toBe(0);
  expect(await outcome).toMatchObject({ code: 'MANAGER_STOPPED' });
});
