import type { Counter, Gauge, Histogram, Metrics } from '@cluster/core';

const nothing = { add: () => undefined, set: () => undefined, observe: () => undefined };
const silent: Metrics = { counter: () => nothing, gauge: () => nothing, histogram: () => nothing };

/** Creates series. They are looked up once, so that counting costs only an addition. */
class SeriesFactory {
  readonly #metrics: Metrics;

  constructor(metrics: Metrics = silent) {
    this.#metrics = metrics;
  }

  protected counter(name: string, help: string): Counter {
    return this.#metrics.counter(name, { help });
  }
  protected gauge(name: string, help: string): Gauge {
    return this.#metrics.gauge(name, { help });
  }
  protected histogram(name: string, help: string): Histogram {
    return this.#metrics.histogram(name, { help });
  }
  /** A counter for each reason. */
  protected reasons(name: string, help: string): (reason: string) => void {
    const counters = new Map<string, Counter>();
    return (reason) => {
      const counter = counters.get(reason) ?? this.#metrics.counter(name, { help, labels: { reason } });
      counters.set(reason, counter);
      counter.add();
    };
  }
}

/** The metrics of the transport. */
export class TransportMetrics extends SeriesFactory {
  readonly messagesSent = this.counter(
    'messages_sent',
    'Messages, requests and responses written to a connection.',
  );
  readonly messagesReceived = this.counter(
    'messages_received',
    'Messages, requests and responses delivered.',
  );
  readonly bytesSent = this.counter('bytes_sent', 'Bytes written to connections, headers included.');
  readonly bytesReceived = this.counter('bytes_received', 'Bytes read from connections.');
  readonly #open = this.gauge('connections_open', 'Established connections.');
  readonly #active = this.gauge('active_connections', 'The same as connections_open.');
  readonly connectionErrors = this.counter(
    'connection_errors',
    'Dials, handshakes and connections that failed.',
  );
  readonly failedSends = this.counter('failed_sends', 'Messages and requests that could not be delivered.');
  readonly reconnects = this.counter('reconnects', 'Sessions resumed on a new connection.');
  readonly resends = this.counter('resends', 'Messages retransmitted after a reconnect.');
  readonly duplicatesDropped = this.counter('duplicates_dropped', 'Duplicate messages that were discarded.');
  readonly #dropped = this.counter('messages_dropped', 'One-way messages dropped by the sender.');
  readonly handlerErrors = this.counter('handler_errors', 'Handler calls that threw or rejected.');
  readonly requestDuration = this.histogram(
    'request_duration_ms',
    'Request latency, from the call to its response.',
  );
  readonly streamsOpen = this.gauge('streams_open', 'Open streams, over all peers.');
  readonly windowStalls = this.counter(
    'stream_window_stalls',
    'Times a stream was blocked by its flow control window.',
  );
  readonly #compressed = this.counter('messages_compressed', 'Messages and responses sent compressed.');
  readonly #saved = this.counter('compression_saved_bytes', 'Bytes saved by compression.');
  readonly #useless = this.counter(
    'compression_useless',
    'Messages and responses sent uncompressed because compression saved less than an eighth.',
  );
  readonly messagesExpanded = this.counter(
    'messages_expanded',
    'Compressed messages and responses received.',
  );
  readonly inFlightStalls = this.counter(
    'in_flight_stalls',
    'Times sending was blocked by the limit on unacknowledged bytes.',
  );
  readonly bulkLines = this.counter(
    'bulk_lines_opened',
    'Bulk connections opened for Normal and Low messages.',
  );
  readonly queueDepth = this.gauge('queue_depth', 'Messages queued for sending, over all peers.');
  readonly streamRefused = this.reasons('streams_refused', 'Incoming streams that were rejected.');
  readonly postRefused = this.reasons('posts_refused', 'One-way messages that the receiver rejected.');
  readonly connectionRejected = this.reasons(
    'connections_rejected',
    'Incoming connections that were rejected or failed during the handshake.',
  );
  readonly dialFailed = this.reasons('dials_failed', 'Failed connection attempts.');
  readonly frameRejected = this.reasons('frames_rejected', 'Invalid frames received.');

  connectionsOpen(connections: number): void {
    this.#open.set(connections);
    this.#active.set(connections);
  }

  /** Counts one-way messages that did not get through. */
  dropped(messages: number): void {
    this.#dropped.add(messages);
    this.failedSends.add(messages);
  }

  /** Counts a message that was to be compressed. @param after its new length; null: it did not shrink enough. */
  compressed(before: number, after: number | null): void {
    (after === null ? this.#useless : this.#compressed).add();
    if (after !== null) this.#saved.add(before - after);
  }
}
