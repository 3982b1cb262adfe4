/** The limits of a node, and what happens beyond each. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  'This page lists the limits of a node, and what happens beyond each. [Sizing](../guides/deploy.md#sizing) and [retention](retention.md) have their own pages.',
  '## Shares of clients',
  "A client's [share](../guides/clients.md#fair-sharing-and-backpressure) of a resource is as much as then remains free.",
  tableOf(
    ['resource per node', 'total', "beyond the client's share"],
    [
      ['event loop time', '10 ms in each turn of the loop', 'messages are queued and scheduled fairly'],
      ['queries in flight, per database', '`maxPendingQueries` (4096)', '`MANAGER_OVERLOADED`'],
      ['batches of queries that have had a partial response', '256 MiB', '`MANAGER_OVERLOADED`'],
      ['query time', "the call's timeout", 'the query is cancelled'],
      [
        'concurrent long queries',
        '8 processes, which [the shards share](../../packages/sql/README.md#shards-share-the-readers)',
        'the query is queued. With `sqlite({ lightFirst: true })`, queries that are usually slow leave two processes free',
      ],
      [
        'memory of long queries and dry runs',
        "`memoryBytesMax` (512 MiB) each, and a third of the container's memory together",
        '`SQL_MEMORY_LIMIT`',
      ],
      [
        'writes in the Raft log',
        'as many as the database applies in 50 ms',
        'writes are queued and scheduled fairly',
      ],
      [
        '[dry runs](../guides/long-writes.md#dry-runs) of potentially endless writes',
        '4 processes',
        'the write is queued. Beyond its time limit, it fails with `SQL_WRITE_TOO_LONG`',
      ],
      [
        'open `libsqlClient()` transactions, per database',
        '2048',
        'another node runs it, or `SQLITE_BUSY` after 10 s',
      ],
      ['`rows()` streams of clients, also forwarded ones', '64', '`MANAGER_OVERLOADED`'],
      ['`rows()` streams that are read concurrently, per database', '32', 'the stream waits for a thread'],
      [
        'open sessions',
        '[`sessions.max`, `sessions.bytesMax`](../guides/sessions.md#limits)',
        '`MANAGER_OVERLOADED` for new sessions',
      ],
      [
        'new write sessions',
        '`sessionOpens` (2 per second for each client and shard, in bursts of up to 20)',
        '`MANAGER_RATE_LIMITED`',
      ],
      ['requests per client', '`messaging.inboundCallsMax` (4096)', '`TRANSPORT_OVERLOADED`'],
      [
        'unprocessed bytes per client',
        '`messaging.sessionWindowBytes` (32 MiB)',
        'flow control pauses the client',
      ],
      ['connections', '`messaging.peersMax` (1024)', '`TRANSPORT_TOO_MANY_PEERS`'],
      [
        'pending handshakes',
        '`messaging.handshakesMax` (128)',
        'the oldest from the busiest address is closed',
      ],
    ],
  ),
  '## Connections to the SQL port',
  tableOf(
    ['what', 'limit', 'beyond the limit'],
    [
      [
        'connections',
        '`connectionsMax`, by default 4,096 or three quarters of the file descriptors, whichever is less',
        'HTTP 503, `TOO_MANY_CONNECTIONS`',
      ],
      [
        'connections of a named token',
        'its share',
        'While the server has room, the connection serves one request and is closed. Otherwise the request gets HTTP 503.',
      ],
      ['connections that have not authenticated', 'all that are free', 'The oldest is closed.'],
      ['data and silence before authentication', '16 KiB, and 10 s', 'The connection is closed.'],
      [
        'pipelined requests on a connection',
        '16 before authentication, and 128 after it',
        'The connection is closed.',
      ],
      [
        'a stalled transfer',
        '5 min, or 10 s while other requests wait for its memory',
        'The connection is closed.',
      ],
      ['a silent WebSocket', '90 s. The server pings it after 30 s.', 'It is closed.'],
    ],
  ),
  'The pipelined requests of a connection run one at a time. To run requests concurrently, use several connections or a WebSocket.',
  '## Requests to the SQL port',
  '`GET` and `HEAD` of `/v1`, `/v2` and `/v3` need no token.',
  tableOf(
    ['what', 'limit', 'beyond the limit'],
    [
      [
        'one request',
        '64 MiB, 256 levels of nesting, and one JSON value for every 5 bytes',
        'It gets HTTP 413 or 400. A WebSocket is closed.',
      ],
      [
        'one statement',
        '1,000,000 tokens. A token in the rows of an `INSERT` counts as a ninth.',
        '`SQLITE_TOOBIG`',
      ],
      [
        'all requests in flight',
        "32 MiB. One request at a time may exceed its client's share.",
        'The server does not read the request yet. After 60 s, it fails with `SERVER_OVERLOADED`.',
      ],
      [
        'unsent results of queries',
        "64 MiB. One response at a time may exceed its client's share, up to 256 MiB.",
        'The query waits, and may run twice. After 60 s, it fails with `SQLITE_BUSY`.',
      ],
      ['unsent results of writes', '128 MiB', 'The connection is closed.'],
      [
        'concurrent queries that are new, or have returned over 128 KiB before',
        '12 per client and shard, and 4 of the same kind. Each counts for up to 5 s.',
        'The query is queued.',
      ],
      ['open streams', '10,000', 'HTTP 503, `TOO_MANY_STREAMS`'],
      ['stored SQL', '64 Mi characters', '`store_sql` fails.'],
    ],
  ),
  'Small requests and results have reserved memory, so they do not wait for large ones.',
  "## The admin port and the lab's port",
  "The [admin port](../guides/monitor.md#health-checks) keeps 64 connections, and closes the oldest beyond that. The lab's port allows 4 readers, and 16 connections that have not sent the token.",
  '## Sessions',
  'A [session call](../guides/sessions.md#limits) that exceeds a limit fails with `MANAGER_OVERLOADED`, unless the table names another error.',
  tableOf(
    ['resource', 'limit'],
    [
      ['state, response', '64 KiB each (`MANAGER_SESSION_FAILED`)'],
      ['request', '1 MiB (`MANAGER_ARGUMENT_INVALID`)'],
      ['event', '16 KiB'],
      ['open sessions per node', '250,000 (`max`)'],
      ['sessions and backups per node', '512 MiB (`bytesMax`)'],
      [
        'requests per session',
        '16 in flight from each process, which queues further ones, and 128 queued at the owner',
      ],
      ['queued calls per calling process', '65,536'],
      [
        'deduplication cache per session',
        '256 responses, for up to 64 callers. Each is kept until it is delivered, and for at most a minute',
      ],
      ['state and cached responses per session', '4 MiB'],
      ['`timeoutMs` of a call', '30 s. The default is 10 s'],
    ],
  ),
  '## Storage engines',
  'These limits apply to [your own database](../guides/custom-database.md).',
  tableOf(
    ['what', 'limit'],
    [
      [
        'a command, with its parameters',
        '8 MiB in a manager, and 1 MiB with `startRaft` (`commandBytesMax`). A larger one is rejected before it enters the Raft log.',
      ],
      ['the result of a read or a write', 'See [large results](../guides/write-and-read.md#large-results).'],
      ['a snapshot', 'Free disk space. Each record must fit into memory.'],
    ],
  ),
  '## Replica moves',
  tableOf(
    ['resource', 'limit'],
    [
      [
        'concurrent moves',
        'one per shard, and two per host. Sizes start one at a time in the cluster, except to fill a new host',
      ],
      [
        'bandwidth',
        '`raft.snapshotBytesPerSecondMax` for each move, and `raft.snapshotBytesPerSecondTotalMax` for a sending node',
      ],
      [
        'free space that a host needs',
        "twice the shard's size plus 64 MiB for each move to it. An optional move also needs a quarter of the size of the host's shards, and a voter with 16 MiB and the space for a snapshot. To stream a SQLite shard above 1 MiB, a voter needs only 4 MiB",
      ],
    ],
  ),
];

export const limitsPage: Page = {
  file: 'limits.md',
  title: 'Limits',
  about:
    'the shares of clients, and the limits of the HTTP ports, sessions, storage engines and replica moves',
  text: blocks.join('\n\n'),
  entries: [],
};
