/** Spans for what callers do, passed on to the nodes that do it. The transport carries the name of the trace beside each message. */
import type { MessengerComponent } from '../messaging/ports.ts';
import { controlTypeIds, messageTypeIds } from '../messaging/messages.ts';

/** What a span says besides its name. */
export type SpanAttributes = Readonly<Record<string, string | number | boolean>>;

/** A span while its work goes on. */
export interface Span {
  set(attributes: SpanAttributes): void;
}

/** Records spans: `openTelemetry()` of `@cluster/manager/opentelemetry`, or your own. */
export interface Tracing {
  /**
   * Runs the work in a span, which ends with it. An error sets `error.type` to its code.
   * @param of `parent`: the `traceparent` of a caller in another process.
   */
  span<T>(
    of: {
      readonly kind: 'client' | 'server';
      readonly name: string;
      readonly attributes: SpanAttributes;
      readonly parent?: string | undefined;
    },
    work: (span: Span) => Promise<T>,
  ): Promise<T>;
  /** The `traceparent` of the span in which this is called; undefined: there is none, or it is not recorded. */
  current(): string | undefined;
  /** Whether the text of statements may leave the process. */
  readonly queryText: boolean;
}

/** The span of a message or another call between nodes. @param nodeId who is asked, where it is one node. */
export const callSpan = (
  name: string,
  nodeId?: string,
): { readonly name: string; readonly attributes: SpanAttributes } => ({
  name,
  attributes: {
    'rpc.system.name': 'cluster',
    'rpc.method': name,
    ...(nodeId === undefined ? {} : { 'cluster.node.id': nodeId }),
  },
});

/** What callers do. Gossip, logs, heartbeats and probes have no spans. */
const traced: ReadonlyMap<number, string> = new Map([
  [messageTypeIds.Query, 'query'],
  [messageTypeIds.Custom, 'message'],
  [controlTypeIds.sessionCall, 'session'],
  [controlTypeIds.sessionRequest, 'session'],
  [controlTypeIds.transactionWork, 'transaction'],
]);

/** Passes spans on: a message tells who has caused it, and its handler runs in a span of its own. */
export const tracedMessenger = (messenger: MessengerComponent, tracing: Tracing): MessengerComponent => ({
  ...messenger,
  // It would pass no span on.
  direct: undefined,
  request: (to, typeId, bytes, options) =>
    messenger.request(
      to,
      typeId,
      bytes,
      traced.has(typeId) ? { ...options, traceparent: tracing.current() } : options,
    ),
  handle: (typeId, roles, handler, options) => {
    const name = traced.get(typeId);
    if (name === undefined) return messenger.handle(typeId, roles, handler, options);
    // The bytes are not lent, because a span may begin later.
    messenger.handle(typeId, roles, (bytes, context) => {
      const { from, traceparent: parent } = context;
      if (parent === undefined) return handler(bytes, context);
      const of = { kind: 'server', ...callSpan(name), parent } as const;
      return tracing.span(of, async (span) => {
        span.set({ 'cluster.peer.id': from });
        return handler(bytes, context);
      });
    });
  },
});
