/** Keeps a failing tracer from changing the outcome of a call, such as that of a write that was applied. */
import type { Logger } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { Span, Tracing } from './tracing.ts';

const noSpan: Span = { set: () => undefined };

/** The work of a span runs once, and its outcome is that of the call. Only the first error is logged, because every call would repeat it. */
export function guardedTracing(tracing: Tracing, logger: Logger): Tracing {
  let hasLogged = false;
  const report = (error: unknown): void => {
    if (!hasLogged) logger.log('error', 'tracing threw', { error: describeError(error) });
    hasLogged = true;
  };
  // Unlike `askUser`, it stays in the caller's async context, which holds the current span.
  const attempt = <T>(call: () => T): T | undefined => {
    try {
      return call();
    } catch (error) {
      report(error);
      return undefined;
    }
  };
  return {
    get queryText() {
      return tracing.queryText;
    },
    current: () => attempt(() => tracing.current()),
    span: <T>(of: Parameters<Tracing['span']>[0], work: (span: Span) => Promise<T>) =>
      new Promise<T>((resolve) => {
        let result: Promise<T> | undefined;
        const start = async (span: Span): Promise<T> =>
          work({ set: (attributes) => attempt(() => span.set(attributes)) });
        const run = (span: Span): Promise<T> => {
          resolve((result ??= start(span)));
          return result;
        };
        const runAfter = (thrown: unknown): void => {
          // The tracer passes on an error of the work, which is not its own.
          void run(noSpan).then(
            () => report(thrown),
            (own: unknown) => own === thrown || report(thrown),
          );
        };
        try {
          tracing.span(of, run).then(() => void run(noSpan), runAfter);
        } catch (error) {
          runAfter(error);
        }
      }),
  };
}
