import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { guardedLogger, rateLimitedLogger } from '../src/index.ts';

it('a rate-limited logger writes each message once a minute, and counts the rest', () => {
  const lines: unknown[][] = [];
  let nowMs = 0;
  const logger = rateLimitedLogger({ log: (...line) => void lines.push(line) }, { nowMs: () => nowMs });
  for (; nowMs <= 60_000; nowMs += 20_000) logger.log('warn', 'queue is full', { nowMs });
  logger.log('warn', 'another');
  expect(lines).toEqual([
    ['warn', 'queue is full', { nowMs: 0 }],
    ['warn', 'queue is full', { nowMs: 60_000, suppressed: 2 }],
    ['warn', 'another', undefined],
  ]);
});

it('a guarded logger forwards lines, and survives a logger that throws', () => {
  const messages: string[] = [];
  const logger = guardedLogger({
    log(_level, message) {
      messages.push(message);
      throw new Error('disk full');
    },
  });
  logger.log('info', 'one');
  logger.log('info', 'two');
  expect(messages).toEqual(['one', 'two']);
});

it('writes to a console at the level of the message, which is not a format string', () => {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const logger = guardedLogger(new Console({ stdout, stderr, colorMode: false }));
  logger.log('info', 'joined 100%');
  logger.log('warn', 'lock %s lost', { node: 'a' });
  expect([String(stdout.read()), String(stderr.read())]).toEqual([
    'joined 100%\n',
    "lock %s lost { node: 'a' }\n",
  ]);
});

it('passes the fields first to a logger without log(), and prefers log() otherwise', () => {
  const calls: unknown[] = [];
  const record =
    (name: string) =>
    (...values: unknown[]) =>
      void calls.push([name, ...values]);
  const levels = {
    debug: record('debug'),
    info: record('info'),
    warn: record('warn'),
    error: record('error'),
  };
  guardedLogger(levels).log('warn', 'slow', { ms: 5 });
  guardedLogger({ ...levels, log: record('log') }).log('warn', 'slow', { ms: 5 });
  expect(calls).toEqual([
    ['warn', { ms: 5 }, 'slow'],
    ['log', 'warn', 'slow', { ms: 5 }],
  ]);
});
