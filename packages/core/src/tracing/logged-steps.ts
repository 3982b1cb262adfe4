/**
 * Records warnings and errors as steps, so that a trace also has the failures that no core hears of, such as a full disk that is waited
 * out.
 */
import { describeError } from '../errors.ts';
import type { Clock, Logger } from '../ports.ts';
import type { Tracer } from '../tracer.ts';
import { failureEvent } from './failure-log.ts';

const charactersMax = 1024;
const codePattern = /\b[A-Z]{3,}(?:_[A-Z]{2,})+\b/;

/** The fields that a redacted trace keeps. Any other string may be application data. */
const sharedFields: ReadonlySet<string> = new Set(
  'code reason event node nodeId peer member address group loss log expires'.split(' '),
);

/** A logger that also records its warnings and errors. The cause of such a step is the step during which it was logged. */
export function recordingLogger(logger: Logger, tracer: Tracer, clock: Clock, node?: string): Logger {
  return {
    log(...line) {
      const [level, message, given = {}] = line;
      // A failure has a step of its own.
      if ((level === 'warn' || level === 'error') && given['event'] !== failureEvent) {
        const fields = Object.fromEntries(Object.entries(given).flatMap(briefField));
        const texts = [fields['code'], fields['error'], fields['reason'], message];
        const [code] = codePattern.exec(texts.filter((text) => typeof text === 'string').join(' ')) ?? [];
        const input = { type: 'LOGGED', level, message: message.slice(0, charactersMax), fields };
        const place = { t: clock.nowMs(), cause: tracer.cause, node };
        tracer.happened(code === undefined ? input : Object.assign(input, { code }), place);
      }
      logger.log(...line);
    },
  };
}

function briefField([name, value]: [string, unknown]): (readonly [string, unknown])[] {
  if (typeof value === 'number' || typeof value === 'boolean') return [[name, value]];
  const text = value instanceof Error ? describeError(value) : value;
  return typeof text === 'string' ? [[name, text.slice(0, charactersMax)]] : [];
}

/** The fields of a log line without application data. An error is kept if it is one of ours, which begins with its code. */
export const redactLogFields = (fields: object): object =>
  Object.fromEntries(
    Object.entries(fields).map(([name, value]: [string, unknown]) =>
      typeof value !== 'string' ||
      sharedFields.has(name) ||
      (name === 'error' && codePattern.exec(value)?.index === 0)
        ? [name, value]
        : [name, `(${value.length} characters)`],
    ),
  );
