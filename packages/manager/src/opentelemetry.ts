/** @packageDocumentation Spans of the manager for OpenTelemetry: `create({ tracing: openTelemetry() })`. */
import {
  context,
  defaultTextMapGetter,
  defaultTextMapSetter,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import type { Tracing } from './tracing/tracing.ts';

export type { Span, SpanAttributes, Tracing } from './tracing/tracing.ts';

/** What the spans contain. */
export interface OpenTelemetryOptions {
  /** Whether spans include the SQL text, without literal values. Default: true. */
  readonly queryText?: boolean;
}

const kinds = { client: SpanKind.CLIENT, server: SpanKind.SERVER };

/** Records spans with the SDK that the program has set up. Without one, nothing is recorded. */
export function openTelemetry({ queryText = true }: OpenTelemetryOptions = {}): Tracing {
  const tracer = trace.getTracer('@cluster/manager');
  return {
    queryText,
    current: () => {
      const carrier: { traceparent?: string } = {};
      propagation.inject(context.active(), carrier, defaultTextMapSetter);
      return carrier.traceparent;
    },
    span: ({ kind, name, attributes, parent }, work) => {
      const from =
        parent === undefined
          ? context.active()
          : propagation.extract(ROOT_CONTEXT, { traceparent: parent }, defaultTextMapGetter);
      return tracer.startActiveSpan(name, { kind: kinds[kind], attributes }, from, async (span) => {
        try {
          return await work({ set: (more) => void span.setAttributes(more) });
        } catch (error) {
          const { code, name: type = '_OTHER' } = error as {
            readonly code?: unknown;
            readonly name?: string;
          };
          span.setAttribute('error.type', typeof code === 'string' ? code : type);
          span.setStatus({ code: SpanStatusCode.ERROR });
          throw error;
        } finally {
          span.end();
        }
      });
    },
  };
}
