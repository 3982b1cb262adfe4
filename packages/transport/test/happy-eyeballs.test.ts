import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import type { Clock } from '@cluster/core';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { alternate, connectFirst } from '../src/node/happy-eyeballs.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const clock: Clock = {
  nowMs: () => performance.now(),
  setTimer: (delayMs, fire) => {
    const timer = setTimeout(fire, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
};

/** Connects to a host with these addresses; each responds after that many ms, with an error if the number is negative. */
function connectTo(addresses: Readonly<Record<string, number>>): {
  readonly said: string[];
  readonly stop: () => void;
} {
  const said: string[] = [];
  const open = (address: string): Socket => {
    said.push(`tries ${address}`);
    const afterMs = addresses[address] ?? 0;
    const socket = Object.assign(new EventEmitter(), { destroy: () => said.push(`drops ${address}`) });
    const error = new Error(`${address} refuses`);
    setTimeout(() => socket.emit(afterMs < 0 ? 'error' : 'connect', error), Math.abs(afterMs));
    return socket as unknown as Socket;
  };
  const host = 'db.test';
  const resolve = (_name: string, done: (found: { ok: true; value: readonly string[] }) => void): void =>
    done({ ok: true, value: Object.keys(addresses) });
  const stop = connectFirst({ host, open, resolve, clock }, (outcome) =>
    said.push(outcome.ok ? 'connected' : `failed: ${outcome.error.message}`),
  );
  return { said, stop };
}

describe('connecting to a host with several addresses', () => {
  it('keeps waiting for a slow address, and tries the next in parallel', () => {
    const { said } = connectTo({ '10.0.0.1': 800, 'fd00::1': -1 });
    vi.advanceTimersByTime(249);
    expect(said).toEqual(['tries 10.0.0.1']);
    vi.advanceTimersByTime(600);
    expect(said).toEqual(['tries 10.0.0.1', 'tries fd00::1', 'connected']);
  });

  it('uses the first address that connects, and drops the other attempts', () => {
    const { said } = connectTo({ 'fd00::1': 60_000, '10.0.0.1': 30 });
    vi.advanceTimersByTime(60_000);
    expect(said).toEqual(['tries fd00::1', 'tries 10.0.0.1', 'drops fd00::1', 'connected']);
  });

  it('tries the next address immediately when one refuses, and reports all reasons when all do', () => {
    const { said } = connectTo({ 'fd00::1': -5, '10.0.0.1': -5 });
    vi.advanceTimersByTime(10);
    expect(said.at(-1)).toBe('failed: fd00::1 refuses; 10.0.0.1 refuses');
  });

  it('ends silently when it is stopped', () => {
    const { said, stop } = connectTo({ 'fd00::1': 300, '10.0.0.1': 300 });
    vi.advanceTimersByTime(260);
    stop();
    vi.advanceTimersByTime(1000);
    expect(said).toEqual(['tries fd00::1', 'tries 10.0.0.1', 'drops fd00::1', 'drops 10.0.0.1']);
  });

  it('alternates address families, the preferred one first', () => {
    expect(alternate(['fd00::1', 'fd00::2', 'fd00::3', '10.0.0.1'])).toEqual([
      'fd00::1',
      '10.0.0.1',
      'fd00::2',
      'fd00::3',
    ]);
  });
});
