import { describe, expect, it } from 'vitest';
import { EventHub, type Logger } from '@cluster/core';
import { callUser, startWithSignal } from '@cluster/core/support';

function recordingLogger(): Logger & { readonly lines: string[] } {
  const lines: string[] = [];
  return {
    lines,
    log: (level, message, fields) => void lines.push(`${level} ${message}: ${String(fields?.['error'])}`),
  };
}
const fail = (): never => {
  throw new Error('sync');
};

describe('callUser', () => {
  it('logs a throw and a rejection, and passes the arguments', async () => {
    const logger = recordingLogger();
    callUser(logger, 'a', fail);
    callUser(logger, 'b', (text: string) => Promise.reject(new Error(text)), 'async');
    callUser(logger, 'c', undefined);
    await Promise.resolve();
    expect(logger.lines).toEqual(['error a threw: sync', 'error b threw: async']);
  });

  it('survives a logger that throws', () => {
    expect(() => callUser({ log: fail }, 'a', fail)).not.toThrow();
  });

  it('guards the listeners of an EventHub', async () => {
    const logger = recordingLogger();
    const hub = new EventHub<number>({ onOverflow: () => 0, logger });
    const seen: number[] = [];
    hub.listen(() => Promise.reject(new Error('async')));
    hub.listen((event) => seen.push(event));
    hub.publish(1);
    await Promise.resolve();
    expect([seen, logger.lines]).toEqual([[1], ['error event listener threw: async']]);
  });
});

describe('startWithSignal', () => {
  const codes = { abortedCode: 'TOY_ABORTED', invalidCode: 'TOY_ARGUMENT_INVALID' };
  class Toy {
    stops = 0;
    stop(): Promise<void> {
      this.stops++;
      return Promise.resolve();
    }
  }

  it('does not start when the signal has already aborted', async () => {
    const started = startWithSignal({ ...codes, signal: AbortSignal.abort('why') }, fail);
    await expect(started).rejects.toMatchObject({ name: 'AbortError', code: 'TOY_ABORTED', cause: 'why' });
  });

  it('stops what was started when the signal aborts during the start', async () => {
    const controller = new AbortController();
    const toy = new Toy();
    const started = startWithSignal({ ...codes, signal: controller.signal }, () => Promise.resolve(toy));
    controller.abort();
    await expect(started).rejects.toMatchObject({ code: 'TOY_ABORTED' });
    expect(toy.stops).toBe(1);
  });

  it('stops a running object on abort, but not one that was stopped before', async () => {
    const controller = new AbortController();
    const start = (): Promise<Toy> =>
      startWithSignal({ ...codes, signal: controller.signal }, () => new Toy());
    const [running, stopped] = [await start(), await start()];
    await stopped.stop();
    expect(running.stops).toBe(0);
    controller.abort();
    expect([running.stops, stopped.stops]).toEqual([1, 1]);
  });

  it('rejects a value that is not a signal', async () => {
    const started = startWithSignal({ ...codes, signal: 5 as never }, fail);
    await expect(started).rejects.toMatchObject({ code: 'TOY_ARGUMENT_INVALID' });
  });
});
