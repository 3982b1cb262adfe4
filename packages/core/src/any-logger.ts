/** The loggers that every package accepts, and their conversion to the {@link Logger} port. */
import { type Logger, type LogLevel, silentLogger } from './ports.ts';

/** A logger whose methods take the fields first, as those of pino and bunyan do. */
export type FieldsFirstLogger = Readonly<Record<LogLevel, (fields: object, message: string) => void>>;

/** What every `logger` option accepts: `console`, a pino or bunyan logger, or a {@link Logger} such as winston's. */
export type AnyLogger = Logger | FieldsFirstLogger;

const levels = ['debug', 'info', 'warn', 'error'];

const hasMethods = (value: unknown, names: readonly string[]): boolean =>
  names.every((name) => typeof (value as Record<string, unknown> | null)?.[name] === 'function');

/** Whether the value is one of the accepted loggers. */
export const isLogger = (value: unknown): value is AnyLogger =>
  hasMethods(value, ['log']) || hasMethods(value, levels);

/** Adapts a pino or bunyan logger to the port. The `logger` options accept one without it. */
export const pinoLogger = (logger: FieldsFirstLogger): Logger => ({
  log: (level, message, fields = {}) => logger[level](fields, message),
});

type Console = Readonly<Record<LogLevel, (...values: unknown[]) => void>>;

const consoleLogger = (console: Console): Logger => ({
  // With a second argument, the first one is a format string.
  log: (level, message, fields) =>
    fields === undefined ? console[level](message) : console[level](message.replaceAll('%', '%%'), fields),
});

/** An object with `log` is the port already, unless it is a console, whose `log` takes no level. */
export function toLogger(logger: AnyLogger | undefined): Logger {
  if (hasMethods(logger, ['table', 'groupEnd', ...levels])) return consoleLogger(logger as Console);
  if (hasMethods(logger, ['log'])) return logger as Logger;
  return hasMethods(logger, levels) ? pinoLogger(logger as FieldsFirstLogger) : silentLogger;
}
