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

it('a guarded logger passes lines on, and survives a logger that throws', () => {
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
