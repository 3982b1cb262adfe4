/** @packageDocumentation Spans of the manager for OpenTelemetry: `create({ tracing: openTelemetry() })`. */
import {
  type Context,
  context,
  isSpanContextValid,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import type { Tracing } from './network/tracing/tracing.ts';

export type { Span, SpanAttributes, Tracing } from './network/tracing/tracing.ts';

/** What the spans contain. */
export interface OpenTelemetryOptions {
  /** Whether spans include the SQL text, without literal values. Default: true. */
  readonly queryText?: boolean | undefined;
}

const kinds = { client: SpanKind.CLIENT, server: SpanKind.SERVER };

// Nodes always exchange a W3C `traceparent`. The program's propagator is for its own protocols, and may know only B3.
function currentTraceparent(): string | undefined {
  const span = trace.getSpanContext(context.active());
  if (span === undefined || !isSpanContextValid(span)) return undefined;
  return `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, '0')}`;
}

function contextOf(traceparent: string): Context {
  const [, traceId = '', spanId = '', flags = ''] = traceparent.split('-');
  const span = { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & 0xff, isRemote: true };
  return isSpanContextValid(span) ? trace.setSpanContext(ROOT_CONTEXT, span) : ROOT_CONTEXT;
}

/** Records spans with the SDK that the program has set up. Without one, nothing is recorded. */
export function openTelemetry({ queryText = true }: OpenTelemetryOptions = {}): Tracing {
  const tracer = trace.getTracer('@cluster/manager');
  return {
    queryText,
    current: currentTraceparent,
    span: ({ kind, name, attributes, parent }, work) => {
      const from = parent === undefined ? context.active() : contextOf(parent);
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
