import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { Logger as NestLogger } from '@nestjs/common';
import { createConsola, type LogObject } from 'consola';
import { expect, it } from 'vitest';
import { guardedLogger, rateLimitedLogger } from '../src/support.ts';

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

it("keeps the level with NestJS's logger", () => {
  const lines: unknown[][] = [];
  const record =
    (level: string) =>
    (...values: unknown[]): void =>
      void lines.push([level, ...values]);
  const service = { log: record('log'), warn: record('warn'), error: record('error') };
  NestLogger.overrideLogger(service);
  for (const logger of [new NestLogger('db'), service].map(guardedLogger)) {
    logger.log('info', 'joined');
    logger.log('error', 'lock lost', { node: 'a' });
  }
  expect(lines).toEqual([
    ['log', 'joined', 'db'],
    ['error', 'lock lost {"node":"a"}', undefined, 'db'],
    ['log', 'joined'],
    ['error', 'lock lost {"node":"a"}'],
  ]);
});

it("keeps the level with consola's logger", () => {
  const lines: unknown[][] = [];
  const reporters = [{ log: ({ type, args }: LogObject) => void lines.push([type, args]) }];
  const logger = guardedLogger(createConsola({ level: 3, reporters }).withTag('db'));
  logger.log('debug', 'hidden');
  logger.log('warn', 'lock lost', { node: 'a' });
  expect(lines).toEqual([['warn', ['lock lost', { node: 'a' }]]]);
});

it('passes the level to a port that also has level methods', () => {
  const lines: unknown[][] = [];
  const port = { log: (level: string, message: string) => void lines.push([level, message]) };
  const others = { warn: () => undefined, error: () => undefined };
  guardedLogger({ ...port, ...others }).log('warn', 'lock lost');
  expect(lines).toEqual([['warn', 'lock lost']]);
});
