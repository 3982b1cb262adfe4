import { setTimeout as sleep } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { pinoLogger } from '@cluster/core/internal';
import { jsonLogger, lineLogger, systemClock, systemRandom, systemWallClock } from '@cluster/core/node';
import { makeSystemClock } from '@cluster/core/node/support';

describe('the system clock', () => {
  it('never fires a timer early, and never fires a cancelled one', async () => {
    const fired: string[] = [];
    const startMs = systemClock.nowMs();
    const early = systemClock.setTimer(1, () => fired.push('cancelled'));
    early.cancel();
    early.cancel();
    for (let i = 0; i < 20; i++) {
      const delayMs = 1 + i * 0.37;
      await new Promise<void>((resolve) => {
        const dueMs = systemClock.nowMs() + delayMs;
        systemClock.setTimer(delayMs, () => {
          if (systemClock.nowMs() < dueMs) fired.push('early');
          resolve();
        });
      });
    }
    expect(fired).toEqual([]);
    expect(systemClock.nowMs()).toBeGreaterThan(startMs);
    expect(systemWallClock.nowMs()).toBeGreaterThan(Date.UTC(2024, 0));
  });

  describe('on a less precise timer service', () => {
    let nowMs = 0;
    const delays: number[] = [];
    beforeEach(() => {
      nowMs = 0;
      delays.length = 0;
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
      const set = globalThis.setTimeout;
      vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
      vi.spyOn(globalThis, 'setTimeout').mockImplementation(((run: () => void, ms: number) => {
        delays.push(ms);
        return set(run, ms);
      }) as typeof setTimeout);
    });
    afterEach(() => {
      vi.restoreAllMocks();
      vi.useRealTimers();
    });
    const pass = (ms: number, measuredMs = ms): void => {
      nowMs += measuredMs;
      vi.advanceTimersByTime(ms);
    };

    it('reads pending I/O before it fires timers that are late because the process stalled', async () => {
      const { port1, port2 } = new MessageChannel();
      const seen: string[] = [];
      port2.on('message', (text: string) => seen.push(text));
      const cancelled = systemClock.setTimer(10, () => seen.push('cancelled'));
      systemClock.setTimer(5, () => cancelled.cancel());
      systemClock.setTimer(20, () => seen.push('time is up'));
      // This timer is not late itself, but still fires after the late ones.
      const last = new Promise<void>((resolve) => systemClock.setTimer(190, resolve));
      // Timers fire in this phase of the event loop, just before it reads I/O.
      await sleep(1);
      port1.postMessage('response');
      pass(200);
      await last;
      port1.close();
      expect(seen).toEqual(['response', 'time is up']);
    });

    it('keeps waiting when it is woken early', () => {
      let fired = 0;
      makeSystemClock().setTimer(5.3, () => fired++);
      pass(6, 5.2);
      expect([fired, delays]).toEqual([0, [6, 1]]);
      pass(1);
      expect(fired).toBe(1);
    });

    it('is woken only once for a longer delay, although the service is almost a millisecond early', () => {
      let fired = 0;
      makeSystemClock().setTimer(50, () => fired++);
      pass(51, 50.1);
      expect([fired, delays]).toEqual([1, [51]]);
    });

    it('defers a timer beyond setTimeout’s range instead of firing it immediately', () => {
      let fired = 0;
      const farMs = 2 ** 32;
      const timer = makeSystemClock().setTimer(farMs, () => fired++);
      pass(2 ** 31 - 1);
      pass(2 ** 31 - 1);
      expect([fired, Math.max(...delays)]).toEqual([0, 2 ** 31 - 1]);
      pass(2);
      expect(fired).toBe(1);
      timer.cancel();
      makeSystemClock()
        .setTimer(farMs, () => fired++)
        .cancel();
      pass(farMs);
      expect(fired).toBe(1);
    });

    it('cancels a timer that has been rearmed', () => {
      let fired = 0;
      const timer = makeSystemClock().setTimer(2 ** 32, () => fired++);
      pass(2 ** 31);
      timer.cancel();
      pass(2 ** 32);
      expect(fired).toBe(0);
    });
  });
});

it('system randomness yields varying 32-bit numbers and bytes', () => {
  const numbers = new Set(Array.from({ length: 100 }, () => systemRandom.u32()));
  expect(numbers.size).toBeGreaterThan(95);
  expect(systemRandom.bytes(16)).toHaveLength(16);
  expect(systemRandom.bytes(16)).not.toEqual(systemRandom.bytes(16));
});

describe('the line logger', () => {
  const lines: string[] = [];
  const logger = lineLogger((line) => lines.push(line), 'info', { wallClock: { nowMs: () => 0 } });

  it('writes one line per message at its level and above', () => {
    logger.log('debug', 'not this');
    logger.log('info', 'joined', { node: 'n1', members: 3, why: 'two words', gone: undefined });
    expect(lines).toEqual(['1970-01-01T00:00:00.000Z info  joined node=n1 members=3 why="two words"\n']);
  });

  it('escapes line breaks and terminal colour codes in values', () => {
    lines.length = 0;
    logger.log('error', 'bad\nname', { name: 'x\n1970 info forged', colour: '\u001b[31mred' });
    expect(lines).toHaveLength(1);
    expect(lines[0]?.trimEnd()).not.toContain('\n');
    expect(lines[0]).not.toContain('\u001b');
  });
});

it('writes JSON lines that no field can forge', () => {
  const lines: string[] = [];
  const logger = jsonLogger((line) => lines.push(line), 'info', { wallClock: { nowMs: () => 0 } });
  logger.log('debug', 'not written');
  logger.log('warn', 'a\nb', { peer: 'n1', level: 'forged', error: new Error('lost'), big: 5n });
  expect(lines).toHaveLength(1);
  expect(lines[0]).toMatch(/^[^\n]+\n$/);
  expect(JSON.parse(lines[0] ?? '')).toMatchObject({
    time: '1970-01-01T00:00:00.000Z',
    level: 'warn',
    message: 'a\nb',
    peer: 'n1',
    error: 'lost',
  });
});

it('writes to a logger whose methods take the fields first', () => {
  const said: unknown[] = [];
  const say = (fields: object, message: string): void => void said.push([fields, message]);
  pinoLogger({ debug: say, info: say, warn: say, error: say }).log('info', 'hello', { peer: 'n1' });
  expect(said).toEqual([[{ peer: 'n1' }, 'hello']]);
});
