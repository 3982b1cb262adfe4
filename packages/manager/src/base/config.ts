/** The manager's configuration. Every key has a default; `create()` without arguments is a working node on loopback. */
import { type Address, parseConfig } from '@cluster/core';
import { clientsSchema, refuseSetting } from '@cluster/core/support';
import { coordinationConfigSchema } from '@cluster/leases/support';
import { sessionsConfigSchema } from '@cluster/sessions/support';
import * as z from 'zod';
import { componentDefaults } from './defaults.ts';
import { managerError } from './errors.ts';
import { withStallTolerance } from './stall-tolerance.ts';

/** The balancer's strategies. `queries/balancer-adapter.ts` does not compile if the two lists differ. */
export const routingStrategies = [
  'round-robin',
  'least-connections',
  'weighted-round-robin',
  'locality-aware',
  'adaptive',
] as const;

// A type alias, because `meta` of zod does not take an interface: it needs an index signature.
type Notes = { readonly description: string; readonly unit?: string; readonly advice?: string };
const meta = (description: string, more: Omit<Notes, 'description'> = {}): Notes => ({
  description,
  ...more,
});
const milliseconds = (low: number, high: number, fallback: number): z.ZodDefault<z.ZodNumber> =>
  z.number().min(low).max(high).default(fallback);
/** A node ID or a similar name. @internal */
export const label = z
  .string()
  .regex(/^[A-Za-z0-9._-]{1,128}$/, 'use 1 to 128 letters, digits, dots, underscores or hyphens');

/** A `host:port` or `[v6]:port` string, or an object with host and port. */
const address = z.union([
  z
    .string()
    .refine((text) => splitAddress(text) !== null, 'write host:port, or [address]:port for IPv6')
    .transform((text) => splitAddress(text) as Address),
  z.strictObject({
    host: z.string().min(1).describe('Host name or IP address.'),
    port: z.number().int().min(0).max(65_535).describe('Port; 0 selects a free port.'),
  }),
]);

const seed = z
  .string()
  .refine(
    (text) => text.startsWith('dns+srv:') || (splitAddress(text.replace(/^dns:/, ''))?.port ?? 0) > 0,
    'write host:port, dns:host:port or dns+srv:name',
  );

/** Returns null if the text is not an address. */
export function splitAddress(text: string): Address | null {
  const match = /^(?:\[([0-9A-Fa-f:.%]+)\]|([^:[\]\s]+)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65_535 ? null : { host, port };
}

export const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host);

export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';

const pem = z.string().min(1);
/** Settings of another package, which validates them. */
const tuning = z.record(z.string(), z.unknown()).default({});
// Memberlist allows 512 bytes of tags. The application may use what the manager's own tags leave.
const reservedTags = new Set(['ta', 'dc', 'rack', 'cap', 'v', 'boot', '~log', '~voters']);
const votersMax = 31;

/** The object form of `voters`, which turns on automatic voter management. */
export const expectedVotersSchema = z.strictObject({
  expect: z
    .number()
    .int()
    .min(1)
    .max(votersMax)
    .meta(meta('Number of voters to bootstrap with and to keep.')),
  replaceAfterMs: milliseconds(100, 604_800_000, 60_000).meta(
    meta('How long a voter may be down before a spare node replaces it.', { unit: 'ms' }),
  ),
});

/** The zod schema of a manager's settings. */
export const managerConfigSchema = z
  .strictObject({
    nodeId: label.optional().meta(
      meta('Node name. It must be unique in the cluster and never reused for another node.', {
        advice:
          'Default: the ID in its certificate, then the ID stored in dataDir, otherwise a generated one.',
      }),
    ),
    clusterName: label
      .default('cluster')
      .meta(
        meta('Cluster name, the same on every node. Nodes with different cluster names reject each other.'),
      ),
    bind: address.default({ host: '127.0.0.1', port: 0 }).meta(
      meta('Gossip address, UDP and TCP. Port 0 selects a free port.', {
        advice: 'A seed node needs a fixed port. Default: a free port on 127.0.0.1.',
      }),
    ),
    advertise: address
      .optional()
      .meta(
        meta(
          'The gossip address that other nodes connect to, if it differs from `bind`. With a wildcard bind, it defaults to the address of this machine if that has only one.',
        ),
      ),
    transport: z
      .strictObject({
        bind: address
          .optional()
          .meta(
            meta(
              'Transport address. Default: a free port on the host of `bind`; with `secrets`, the port above that of `bind`.',
            ),
          ),
        advertise: address
          .optional()
          .meta(
            meta('The transport address that other nodes connect to, if it differs from `transport.bind`.'),
          ),
      })
      .default({})
      .meta(
        meta(
          'Transport address. Default: a free port on the host of `bind`; with `secrets`, the port above that of `bind`.',
        ),
      ),
    secrets: z
      .string()
      .min(1)
      .optional()
      .meta(
        meta(
          'Directory with the files of `cluster certs`. It provides `tls`, `gossipKeys`, `clusterName` and `nodeId`, unless you set them, and the transport listens one port above gossip.',
          {
            advice:
              'Of several node certificates it uses the one whose ID is the advertised address or the host name; otherwise set `nodeId`.',
          },
        ),
      ),
    tls: z
      .strictObject({
        ca: z.union([pem, z.array(pem).min(1).readonly()]).meta(
          meta('The certificate authorities (CAs) that this node trusts.', {
            advice: 'Default: a per-user development CA, allowed on loopback only.',
          }),
        ),
        cert: pem.meta(meta('Certificate of this node.')),
        key: pem.meta(meta('Its private key.')),
      })
      .optional()
      .meta(
        meta(
          'CA, certificate and key for mTLS, as PEM text or paths of PEM files. Required on non-loopback addresses.',
        ),
      ),
    gossipKeys: z
      .array(z.string().trim().pipe(z.base64()))
      .max(16)
      .readonly()
      .optional()
      .meta(
        meta('Keys of 16, 24 or 32 bytes, base64; the first encrypts, all decrypt.', {
          advice:
            'The same on every node. Required with `tls`. Default: the key of `secrets`, or of the development CA.',
        }),
      ),
    gossipPlaintext: z
      .enum(['refuse', 'accept', 'send'])
      .default('refuse')
      .meta(
        meta(
          'What the node does with unencrypted gossip: `refuse` it, `accept` it, or accept and `send` it.',
          {
            advice:
              'A running cluster adopts a key in three rolling restarts: `send`, `accept`, `refuse`. Only `send` works without a key: any host can then read and forge membership and metadata.',
          },
        ),
      ),
    dataDir: z
      .string()
      .min(1)
      .optional()
      .meta(
        meta(
          'Data directory for all durable state of the node. A node that restarts with an empty one receives a snapshot from the leader.',
          {
            advice:
              'Default: `log` in the directory of `sqlite()` or of a storage engine. Any other database, state machine or external participant needs it, or `inMemory`.',
          },
        ),
      ),
    inMemory: z
      .boolean()
      .optional()
      .meta(
        meta(
          'Runs a state machine, a database or an external participant without a data directory. Default: false.',
          {
            advice:
              'For tests and caches: the data is lost when a majority of the voters stop at the same time.',
          },
        ),
      ),
    retiredShards: z
      .array(z.int().min(3).max(65_535))
      .readonly()
      .optional()
      .meta(
        meta('The Raft groups of former shards of an array, which backups and new voters may omit.', {
          advice:
            'Set it on every voter, in place of the shard. It is not needed any more once the shard is retired.',
        }),
      ),
    voters: z
      .union([
        z
          .array(label)
          .max(votersMax)
          .refine((ids) => new Set(ids).size === ids.length, 'name each voter once')
          .readonly(),
        expectedVotersSchema,
      ])
      .optional()
      .meta(
        meta(
          'The Raft voters: `{ expect: 3 }` bootstraps once three nodes have met and then keeps three voters; a list names the initial voters. The same on every node.',
          {
            advice:
              'Three voters tolerate one failure, five tolerate two. `{ expect, replaceAfterMs }` replaces a voter that has been down for that long (default 60000). An empty list: a replica that waits for addNode(). Default: a new cluster of nodes with data directories grows to three voters, and any other has one. The stored Raft configuration takes precedence over a list.',
          },
        ),
      ),
    bootstrap: z
      .enum(['auto', 'alone', 'never'])
      .optional()
      .meta(
        meta(
          'Whether a node with an empty data directory may bootstrap a new cluster. `auto` (default): as `voters` says, unless a cluster answers at `join`. `never`: it only joins an existing cluster. `alone`: with `voters.expect`, it starts as a single voter and grows when enough nodes have joined.',
          {
            advice:
              'Set `never` on every node once the cluster exists, so that a lost disk cannot cause a split brain.',
          },
        ),
      ),
    join: z
      .array(seed)
      .max(256)
      .readonly()
      .optional()
      .meta(
        meta(
          'Gossip addresses of other nodes. After it starts, the node retries them until it has found a peer.',
          {
            advice:
              '`host:port` or `dns:host:port` resolves to all addresses of the host. `dns+srv:_gossip._tcp.db` uses DNS SRV records.',
          },
        ),
      ),
    peers: z
      .record(label, address)
      .default({})
      .meta(meta('Static transport addresses by node ID. Other addresses are learned through gossip.')),
    relay: z
      .boolean()
      .optional()
      .meta(
        meta(
          'Connects through a relay node when there is no direct path. TLS is end to end, so the relay cannot read the traffic. Default: false.',
          {
            advice: 'Use the same value on every node: each one also acts as a relay.',
          },
        ),
      ),
    datacenter: z
      .string()
      .max(64)
      .default('')
      .meta(meta('Datacenter of this node, for locality-aware routing.')),
    leadership: z
      .strictObject({
        prefer: z
          .string()
          .min(1)
          .max(64)
          .optional()
          .meta(
            meta(
              'The preferred datacenter for Raft leaders. A leader elsewhere transfers leadership to a voter there when one is available.',
              {
                advice:
                  'Choose the datacenter where most writes originate, and use the same value on every node.',
              },
            ),
          ),
        balance: z
          .boolean()
          .optional()
          .meta(
            meta('Spreads the leaders of the shards evenly over the voters. Default: true.', {
              advice: 'A node with `false` neither gives nor takes leaderships for that purpose.',
            }),
          ),
      })
      .optional()
      .describe('Leader placement. Default: no preferred datacenter, and balanced shard leaders.'),
    rack: z.string().max(64).default('').meta(meta('Rack of this node, for locality-aware routing.')),
    capacity: z.number().min(0.01).max(1000).default(1).meta(meta('Relative weight for load balancing.')),
    version: z.string().max(32).default('').meta(meta('Application version, gossiped to the other nodes.')),
    metadata: z
      .record(z.string().min(1).max(64), z.string().max(256))
      .refine(
        (tags) => !Object.keys(tags).some((key) => reservedTags.has(key)),
        'ta, dc, rack, cap, v, boot, ~log and ~voters are reserved',
      )
      .default({})
      .meta(
        meta(
          'Application-defined tags of this node. They are gossiped, and limited to about 300 bytes in total.',
        ),
      ),
    strategy: z.enum(routingStrategies).default('adaptive').meta(meta('Load balancing strategy for reads.')),
    joinTimeoutMs: milliseconds(100, 600_000, 10_000).meta(
      meta('Timeout of joinCluster(). It is extended up to fourfold while the process is starved of CPU.', {
        unit: 'ms',
      }),
    ),
    joinRetryMs: milliseconds(10, 60_000, 250).meta(
      meta(
        'Delay between attempts to contact the seed nodes. After a slow attempt it is longer, with jitter.',
        { unit: 'ms' },
      ),
    ),
    leaveTimeoutMs: milliseconds(0, 3_600_000, 60_000).meta(
      meta('Timeout of leave(), which migrates the sessions of this node and announces that it leaves.', {
        unit: 'ms',
        advice:
          'leave() takes this long only while data would otherwise be lost. Keep it below the grace period of the supervisor (terminationGracePeriodSeconds in Kubernetes).',
      }),
    ),
    leaveQuorumWaitMs: z
      .number()
      .min(0)
      .max(3_600_000)
      .optional()
      .meta(
        meta(
          'How long leave() on a voter may wait until the other voters have a quorum without it. Default: up to 60000, but only while a spare or a replica move can restore that quorum.',
          {
            unit: 'ms',
            advice:
              'With a value, the node also waits for a stopped voter to return. Keep its sum with `leaveTimeoutMs` below the grace period.',
          },
        ),
      ),
    stallToleranceMs: z
      .int()
      .min(0)
      .max(30_000)
      .optional()
      .meta(
        meta(
          'The longest event loop stall that a node survives without losing its locks, sessions or leadership. The node lease TTL and the timeouts of Raft, gossip, the transport and queries follow from it, unless they are set. Default: 0.',
          {
            unit: 'ms',
            advice:
              'Use the same value on every node. Failover after a real crash takes up to seven times this much longer.',
          },
        ),
      ),
    stopTimeoutMs: milliseconds(100, 60_000, 5_000).meta(
      meta('How long stop() may take to close the node, after it has drained the message handlers.', {
        unit: 'ms',
      }),
    ),
    queryTimeoutMs: milliseconds(1, 3_600_000, 10_000).meta(
      meta('Default timeout of query(), propose() and read().', { unit: 'ms' }),
    ),
    membershipTimeoutMs: milliseconds(100, 3_600_000, 60_000).meta(
      meta('Default timeout of addNode() and removeNode().', {
        unit: 'ms',
        advice: 'Allow time for a new node to receive all data.',
      }),
    ),
    attemptTimeoutMs: milliseconds(10, 600_000, 2_000).meta(
      meta(
        'How long a node may be unresponsive before a query is retried on another one. The earlier attempt of a write stays in flight, and the first response counts. A read on a responsive node continues, and may be hedged.',
        {
          unit: 'ms',
          advice:
            'Keep it above the longest expected process pause, and above the usual commit latency: each retry of a write may add a Raft log entry.',
        },
      ),
    ),
    maxStalenessMs: milliseconds(0, 3_600_000, 10_000).meta(
      meta('Maximum staleness of a stale read; 0 = unlimited.', {
        unit: 'ms',
        advice:
          'A replica with more replication lag serves no reads. With 0, stale reads continue without a quorum.',
      }),
    ),
    retryRatio: z
      .number()
      .min(0)
      .max(1)
      .default(0.2)
      .meta(meta('Retry budget: retries allowed per first attempt, over a ten-second window.')),
    retriesPerSecond: z
      .number()
      .min(0)
      .max(10_000)
      .default(10)
      .meta(meta('Retries allowed in addition to `retryRatio`.', { unit: '1/s' })),
    maxPendingQueries: z
      .number()
      .int()
      .min(1)
      .max(1_000_000)
      .default(4096)
      .meta(
        meta(
          'Maximum number of queries in flight. A further one displaces a waiting one of a lower priority, or is rejected.',
        ),
      ),
    clients: clientsSchema.optional().meta(
      meta(
        'Permissions of each client, by the name in its certificate; `*` matches all others. Default: every client has all permissions.',
        {
          advice: 'Use the same value on every node. A client that matches no entry has no permissions.',
        },
      ),
    ),
    sessionOpens: z
      .strictObject({
        perSecond: z
          .number()
          .min(0.01)
          .max(10_000)
          .default(2)
          .meta(
            meta('Sustained rate at which one client may open sessions in one database on this node.', {
              unit: '1/s',
            }),
          ),
        burst: z
          .number()
          .int()
          .min(1)
          .max(10_000)
          .default(20)
          .meta(meta('Sessions that one client may open in a burst.')),
        clientsMax: z
          .number()
          .int()
          .min(1)
          .max(1_000_000)
          .default(4096)
          .meta(
            meta(
              'Maximum number of clients whose rate is tracked, each counted once per shard. The least recently active one is evicted.',
              {
                advice: 'At least the number of client certificates in use, times the shards that each uses.',
              },
            ),
          ),
      })
      .prefault({})
      .meta(meta('Rate limit of `openSession()` for each client.')),
    eventQueue: z
      .number()
      .int()
      .min(16)
      .max(1_000_000)
      .default(1024)
      .meta(meta('Events buffered for a slow subscriber.')),
    trace: z
      .strictObject({
        steps: z
          .number()
          .int()
          .min(0)
          .max(1_000_000)
          .default(4096)
          .meta(
            meta('Number of protocol steps kept in memory for dumpTrace(); 0 disables recording.', {
              advice:
                'Uses about 12 MB, or up to 28 MB with large writes. Under full load it adds a third to the CPU time of a write.',
            }),
          ),
      })
      .default({ steps: 4096 })
      .meta(meta('Recording for `dumpTrace()`.')),
    admin: z
      .strictObject({
        bind: address.optional().meta(
          meta('HTTP address for health probes and metrics.', {
            advice:
              'It has no TLS or authentication. It exposes node names, addresses and counters, and is read-only.',
          }),
        ),
        required: z
          .boolean()
          .optional()
          .meta(
            meta(
              'If false, a node whose admin port is in use logs a warning and starts without it. Default: true.',
            ),
          ),
      })
      .optional()
      .meta(
        meta(
          'HTTP endpoints `/livez`, `/startupz`, `/readyz` and `/metrics`. Default: no port, only the Unix socket in `dataDir`.',
        ),
      ),
    log: z
      .strictObject({
        level: z.enum(['debug', 'info', 'warn', 'error']).default('warn').meta(meta('Minimum log level.')),
        format: z
          .enum(['text', 'json'])
          .default('text')
          .meta(meta('Plain text, or one JSON object per line.')),
      })
      .optional()
      .meta(meta('Log output on standard error, used when no `logger` is passed.')),
    inspect: z
      .boolean()
      .optional()
      .meta(
        meta('Lets the lab inspect the running node at `inspectUrl`.', {
          advice:
            'Only local processes that know the URL can connect. Keys and the contents of messages, commands and records are redacted.',
        }),
      ),
    swim: tuning.meta(meta('Settings of SWIM membership: see the `swim` reference.')),
    quorum: z
      .record(z.string(), z.unknown())
      .optional()
      .meta(
        meta(
          'Settings of the quorum lease for network partitions: see the `swim` reference. Default: disabled.',
          {
            advice:
              'Use the same value on every node. It adds a small Raft group, with one entry per node and heartbeat.',
          },
        ),
      ),
    coordination: coordinationConfigSchema.optional().meta(
      meta(
        'Settings of the control store, which locks, sessions, transactions and failover use. `false` disables them.',
        {
          advice:
            'Use the same value on every node. `leaseTtlMs` (4000): TTL of a node lease; 300 suits a LAN. `nodeLeases` (`needed`): with `always`, every node failure is reported as a failover. `etcd` ({endpoints, user, password, tls}): uses an etcd cluster as the control store.',
        },
      ),
    ),
    sessions: sessionsConfigSchema
      .optional()
      .meta(meta('Limits on the number and lifetime of sessions.', { advice: 'The same on every node.' })),
    backups: z
      .strictObject({
        to: z
          .string()
          .min(1)
          .meta(meta('The backup store: a directory that all voters share, or `s3://bucket/prefix`.')),
        everyMs: milliseconds(100, 3_600_000, 5000).meta(
          meta('Interval between restore points.', { unit: 'ms' }),
        ),
        keepMs: milliseconds(1000, 100 * 365 * 86_400_000, 7 * 86_400_000).meta(
          meta('Retention: how far back the cluster can be restored.', { unit: 'ms' }),
        ),
      })
      .optional()
      .meta(
        meta('Continuous backup, for point-in-time recovery. Default: disabled.', {
          advice: 'Use the same value on every node.',
        }),
      ),
    raft: tuning.meta(meta('Settings of Raft: see the `raft` reference.')),
    messaging: tuning.meta(meta('Settings of the transport: see the `transport` reference.')),
    balancer: tuning.meta(meta('Settings of the load balancer: see the `balancer` reference.')),
    health: tuning.meta(meta('Settings of path monitoring: see the `health` reference.')),
  })
  .superRefine((config, context) => {
    const complain = refuseSetting.bind(null, context);
    if (isWildcard(config.bind.host) && config.advertise === undefined) {
      complain('advertise', 'required with a wildcard bind: other nodes cannot connect to 0.0.0.0');
    }
    if (
      config.transport.bind &&
      isWildcard(config.transport.bind.host) &&
      !config.transport.advertise &&
      !config.advertise
    ) {
      complain('transport', 'advertise is required with a wildcard bind');
    }
    const getsKey = config.tls === undefined || config.secrets !== undefined;
    const hasKey = config.gossipKeys === undefined ? getsKey : config.gossipKeys.length > 0;
    if (!hasKey && config.gossipPlaintext !== 'send') {
      complain(
        'gossipKeys',
        'a key is required, because TLS does not protect gossip. Give every node the same 32 random bytes in base64, such as gossip.key of `cluster certs` (--gossip-key). If the cluster already runs without a key, add it in three rolling restarts, with `gossipPlaintext` (--gossip-plaintext) set to "send", "accept" and then "refuse". To leave gossip unencrypted, set only `gossipPlaintext: "send"`',
      );
    }
    if (config.quorum !== undefined && config.voters === undefined) {
      complain('quorum', 'requires voters: a node that bootstraps alone would always hold quorum');
    }
    const isExpected = config.voters !== undefined && 'expect' in config.voters;
    if (config.quorum !== undefined && isExpected) {
      complain(
        'quorum',
        'requires a list of voters: it manages its own roster, which conflicts with `expect`',
      );
    }
    if (config.bootstrap === 'alone' && config.voters !== undefined && !isExpected) {
      complain('bootstrap', '"alone" conflicts with a list of voters: use `voters: { expect }`');
    }
    if (config.inspect === true && config.trace.steps === 0) {
      complain('inspect', 'requires trace.steps above 0: only recorded steps can be shown');
    }
    if (config.attemptTimeoutMs > config.queryTimeoutMs) {
      complain('attemptTimeoutMs', 'must not exceed queryTimeoutMs', {
        attemptTimeoutMs: Math.max(10, config.queryTimeoutMs / 2),
        queryTimeoutMs: Math.min(3_600_000, 5 * config.attemptTimeoutMs),
      });
    }
  });

/** The settings of a manager, with every default filled in. */
export type ManagerConfig = Omit<z.output<typeof managerConfigSchema>, 'voters'> & {
  /** The initial voters, if `voters` is a list. */
  voters?: readonly string[] | undefined;
  /** The settings of automatic voter management, if `voters` is `{ expect }`. */
  autopilot?: z.output<typeof expectedVotersSchema> | undefined;
};

/**
 * The part of `leaveTimeoutMs` that is reserved for releasing the node lease, transferring leadership and announcing the
 * leave.
 */
export const farewellMs = ({ leaveTimeoutMs }: ManagerConfig): number => Math.min(leaveTimeoutMs / 2, 2500);

/** @throws ClusterError `MANAGER_CONFIG_INVALID` naming every bad key. */
export function parseManagerConfig(input: z.input<typeof managerConfigSchema>): ManagerConfig {
  const parse = (settings: unknown): z.output<typeof managerConfigSchema> =>
    parseConfig(managerConfigSchema, settings, 'MANAGER_CONFIG_INVALID', input);
  const given = parse(input);
  const { stallToleranceMs = 0 } = given;
  return withAutopilot(stallToleranceMs === 0 ? given : parse(withStallTolerance(input, stallToleranceMs)));
}

/** Separates the two forms of `voters`. */
export function withAutopilot({ voters, ...config }: z.output<typeof managerConfigSchema>): ManagerConfig {
  if (voters === undefined) return config;
  return 'expect' in voters ? { ...config, autopilot: voters } : { ...config, voters };
}

/** @throws ClusterError `MANAGER_CONFIG_INVALID` */
export function parseAddress(text: string): Address {
  const parsed = splitAddress(text);
  if (parsed !== null) return parsed;
  throw managerError('MANAGER_CONFIG_INVALID', `${JSON.stringify(text)} is not a valid host:port address.`);
}

/** The default message size limit of Raft and of the transport. */
const messageBytesMax = 16 * 1024 * 1024;

/**
 * The Raft settings of the main group and the shards. Their command size limit is raised as far as the configured message size limits
 * allow.
 */
export function mainLogSettings({
  raft,
  messaging,
}: Pick<ManagerConfig, 'raft' | 'messaging'>): ManagerConfig['raft'] {
  const largest = Math.min(
    ...[raft, messaging].map((settings) => Number(settings['messageBytesMax'] ?? messageBytesMax)),
  );
  const { commandBytesMax } = componentDefaults.raft;
  const isSmall = largest < 2 * commandBytesMax;
  return isSmall ? raft : { commandBytesMax, ...raft };
}
