/** The manager's configuration. Every key has a default; `create()` without arguments is a working node on loopback. */
import { type Address, clientsSchema, parseConfig } from '@cluster/core';
import { coordinationConfigSchema } from '@cluster/leases';
import { sessionsConfigSchema } from '@cluster/sessions';
import * as z from 'zod';
import { managerError } from './errors.ts';

// A type alias, because `meta` of zod does not take an interface: it needs an index signature.
type Notes = { readonly description: string; readonly unit?: string; readonly advice?: string };
const meta = (description: string, more: Omit<Notes, 'description'> = {}): Notes => ({
  description,
  ...more,
});
const milliseconds = (low: number, high: number, fallback: number): z.ZodDefault<z.ZodNumber> =>
  z.number().min(low).max(high).default(fallback);
const label = z
  .string()
  .regex(/^[A-Za-z0-9._-]{1,128}$/, 'use 1 to 128 letters, digits, dots, underscores or hyphens');

/** `host:port` or `[v6]:port` as text, or the two as an object. */
const address = z.union([
  z
    .string()
    .refine((text) => splitAddress(text) !== null, 'write host:port, or [address]:port for IPv6')
    .transform((text) => splitAddress(text) as Address),
  z.strictObject({
    host: z.string().min(1).describe('Host name or IP address.'),
    port: z.number().int().min(0).max(65_535).describe('0 takes a free one.'),
  }),
]);

const seed = z
  .string()
  .refine(
    (text) => text.startsWith('dns+srv:') || (splitAddress(text.replace(/^dns:/, ''))?.port ?? 0) > 0,
    'write host:port, dns:host:port or dns+srv:name',
  );

/** Null for what is no address. */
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
/** Settings of another package, which checks them. */
const tuning = z.record(z.string(), z.unknown()).default({});
// Memberlist allows 512 bytes of tags. What our own tags leave of it is for the application.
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

/** The settings of a manager, as a schema of zod. */
export const managerConfigSchema = z
  .strictObject({
    nodeId: label.optional().meta(
      meta('Name of this node, unique in the cluster for ever.', {
        advice:
          'Default: the id in its certificate, else the one that its dataDir was first used with, else generated.',
      }),
    ),
    clusterName: label
      .default('cluster')
      .meta(
        meta('Name of the cluster, the same on every node; nodes of different names refuse one another.'),
      ),
    bind: address.default({ host: '127.0.0.1', port: 0 }).meta(
      meta('Gossip address, UDP and TCP; port 0 = a free one.', {
        advice: 'A seed needs a fixed port. Default: a free port of 127.0.0.1.',
      }),
    ),
    advertise: address
      .optional()
      .meta(meta('What other nodes dial instead of `bind`; required with a wildcard bind.')),
    transport: z
      .strictObject({
        bind: address
          .optional()
          .meta(meta("Address of the message transport; default: bind's host, a free port.")),
        advertise: address.optional().meta(meta('What others dial instead of it.')),
      })
      .default({})
      .meta(meta("Address of the message transport; default: bind's host, a free port.")),
    tls: z
      .strictObject({
        ca: z.union([pem, z.array(pem).min(1).readonly()]).meta(
          meta('Authorities that other nodes may be certified by.', {
            advice: 'Default: one that is made for this user, and works on loopback only.',
          }),
        ),
        cert: pem.meta(meta('Certificate of this node.')),
        key: pem.meta(meta('Its private key.')),
      })
      .optional()
      .meta(
        meta('Authority, certificate and key: PEM text or paths of PEM files. Required beyond loopback.'),
      ),
    gossipKeys: z
      .array(z.base64())
      .max(16)
      .readonly()
      .optional()
      .meta(
        meta('Keys of 16, 24 or 32 bytes, base64; the first encrypts, all decrypt.', {
          advice: 'The same on every node. Default: gossip is not encrypted.',
        }),
      ),
    dataDir: z
      .string()
      .min(1)
      .optional()
      .meta(
        meta(
          'Folder of all that the node keeps over a restart. A node that comes back without it gets everything from the others.',
          { advice: 'Default: `log` in the folder of `sqlite()`, and without that memory only.' },
        ),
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
              'Three voters tolerate one failure, five tolerate two. `{ expect, replaceAfterMs }` replaces a voter that has been down for that long (default 60000). An empty list: a replica that waits for addNode(). Default: this node alone, until it joins a cluster. The stored Raft configuration takes precedence over a list.',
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
          'Gossip addresses of other nodes. After its start, the node tries them until it knows another one.',
          {
            advice:
              '`host:port` stands for every address of that name, also as `dns:host:port`; `dns+srv:_gossip._tcp.db` for the names and ports that DNS lists there.',
          },
        ),
      ),
    peers: z
      .record(label, address)
      .default({})
      .meta(meta('Transport addresses known beforehand, by node id; gossip supplies the others.')),
    relay: z
      .boolean()
      .optional()
      .meta(
        meta(
          'Reaches a node over a third one when there is no direct path. The third cannot read anything. Default: false.',
          {
            advice: 'The same on every node: each is a relay for others, too.',
          },
        ),
      ),
    datacenter: z.string().max(64).default('').meta(meta('Datacentre of this node, for locality.')),
    leadership: z
      .strictObject({
        prefer: z
          .string()
          .min(1)
          .max(64)
          .optional()
          .meta(
            meta(
              'Datacentre whose voters lead the logs. Whoever leads elsewhere hands over when one of them can.',
              { advice: 'The one where most writes come from, and the same on every node.' },
            ),
          ),
      })
      .optional()
      .describe('Which node leads. Default: whoever is elected.'),
    rack: z.string().max(64).default('').meta(meta('Rack of this node, for locality.')),
    capacity: z.number().min(0.01).max(1000).default(1).meta(meta('Relative weight in routing.')),
    version: z.string().max(32).default('').meta(meta('Version of the application, shown to others.')),
    metadata: z
      .record(z.string().min(1).max(64), z.string().max(256))
      .refine(
        (tags) => !Object.keys(tags).some((key) => reservedTags.has(key)),
        'ta, dc, rack, cap, v, boot, ~log and ~voters are taken',
      )
      .default({})
      .meta(meta('Free tags of this node, gossiped; about 300 bytes in all.')),
    strategy: z
      .enum(['round-robin', 'least-connections', 'weighted-round-robin', 'locality-aware', 'adaptive'])
      .default('adaptive')
      .meta(meta('How reads are routed.')),
    joinTimeoutMs: milliseconds(100, 600_000, 10_000).meta(
      meta('How long joinCluster tries. On a machine that is too busy, up to four times as long.', {
        unit: 'ms',
      }),
    ),
    joinRetryMs: milliseconds(10, 60_000, 250).meta(
      meta('Pause between two rounds of seeds.', { unit: 'ms' }),
    ),
    leaveTimeoutMs: milliseconds(0, 3_600_000, 60_000).meta(
      meta(
        'How long leave() may take to give the sessions of this node to others, and to tell them that it goes.',
        {
          unit: 'ms',
          advice:
            'It takes as long only while something would be lost. Below the time after which the process is ended, in Kubernetes terminationGracePeriodSeconds.',
        },
      ),
    ),
    spareMs: z
      .number()
      .min(0)
      .max(3_600_000)
      .optional()
      .meta(
        meta('How long leave() of a voter may wait until the other voters can do without it. Default: 0.', {
          unit: 'ms',
          advice:
            'For nodes that an orchestrator updates: it may stop one while another is down. Below the time after which the process is ended, together with `leaveTimeoutMs`.',
        }),
      ),
    stopTimeoutMs: milliseconds(100, 60_000, 5_000).meta(
      meta('How long stop() waits until everything is closed.', { unit: 'ms' }),
    ),
    queryTimeoutMs: milliseconds(1, 3_600_000, 10_000).meta(
      meta('Default deadline of query, propose and read.', { unit: 'ms' }),
    ),
    rosterTimeoutMs: milliseconds(100, 3_600_000, 60_000).meta(
      meta('Default deadline of addNode and removeNode.', {
        unit: 'ms',
        advice: 'A new node first copies all data.',
      }),
    ),
    attemptTimeoutMs: milliseconds(10, 600_000, 2_000).meta(
      meta('How long one node may take. Then another is asked.', {
        unit: 'ms',
        advice: 'Above the slowest expected query.',
      }),
    ),
    maxStalenessMs: milliseconds(0, 3_600_000, 10_000).meta(
      meta('Greatest age of the data that a stale read sees; 0 = any age.', {
        unit: 'ms',
        advice: 'A replica that is behind for longer gets no reads. With 0, reads go on without a majority.',
      }),
    ),
    retryRatio: z
      .number()
      .min(0)
      .max(1)
      .default(0.2)
      .meta(meta('Retries allowed per first try, over ten seconds.')),
    retriesPerSecond: z
      .number()
      .min(0)
      .max(10_000)
      .default(10)
      .meta(meta('Retries allowed in addition.', { unit: '1/s' })),
    maxPendingQueries: z
      .number()
      .int()
      .min(1)
      .max(1_000_000)
      .default(4096)
      .meta(meta('Queries that may be under way; more are refused.')),
    clients: clientsSchema.optional().meta(
      meta(
        'What each client may do, by the name in its certificate; `*`: all others. Left out: every client may do everything.',
        {
          advice: 'The same on every node. A client that neither has its name nor `*` here may do nothing.',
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
          .meta(meta('Sessions one client may open at this node, sustained.', { unit: '1/s' })),
        burst: z.number().int().min(1).max(10_000).default(20).meta(meta('Sessions it may open at once.')),
        clientsMax: z
          .number()
          .int()
          .min(1)
          .max(1_000_000)
          .default(4096)
          .meta(
            meta(
              'Clients whose rate is remembered. Beyond it, the one that was quiet the longest is forgotten.',
              {
                advice: 'At least the number of client certificates in use.',
              },
            ),
          ),
      })
      .prefault({})
      .meta(meta('How many sessions a client may open with `openSession()`.')),
    eventQueue: z
      .number()
      .int()
      .min(16)
      .max(1_000_000)
      .default(1024)
      .meta(meta('Events kept for a slow subscriber.')),
    trace: z
      .strictObject({
        steps: z
          .number()
          .int()
          .min(0)
          .max(1_000_000)
          .default(4096)
          .meta(
            meta('Steps of its cores a node remembers for dumpTrace(); 0 = none.', {
              advice:
                'Costs about 12 MB, with large writes up to 28 MB, and, under full load, a third more processor time for each write.',
            }),
          ),
      })
      .default({ steps: 4096 })
      .meta(meta('What `dumpTrace()` can write.')),
    admin: z
      .strictObject({
        bind: address.optional().meta(
          meta('Address for probes and metrics by HTTP.', {
            advice:
              'Everybody who reaches it can read names, addresses and counters, and change nothing. It has no TLS.',
          }),
        ),
        required: z
          .boolean()
          .optional()
          .meta(meta('With false, a node whose port is taken warns, and starts without it. Left out: true.')),
      })
      .optional()
      .meta(
        meta(
          '`/livez`, `/startupz`, `/readyz` and `/metrics` by HTTP. Default: no port, only the socket in `dataDir`.',
        ),
      ),
    log: z
      .strictObject({
        level: z
          .enum(['debug', 'info', 'warn', 'error'])
          .default('warn')
          .meta(meta('The least important messages that are written.')),
        format: z
          .enum(['text', 'json'])
          .default('text')
          .meta(meta('A line for people, or one of JSON for programs.')),
      })
      .optional()
      .meta(meta('The log on standard error, where no `logger` is given.')),
    inspect: z
      .boolean()
      .optional()
      .meta(
        meta(
          'Whether the lab may watch the steps of this node while it runs, at the address that `inspectUrl` gives.',
          {
            advice:
              'Only programs on this machine that know the address can read it. What your messages, commands and records hold is left out, and so are keys.',
          },
        ),
      ),
    swim: tuning.meta(meta('Settings of the membership, see its reference.')),
    quorum: z
      .record(z.string(), z.unknown())
      .optional()
      .meta(
        meta('Settings of quorum in partitions, see the reference of swim. Absent: the manager keeps none.', {
          advice: 'The same on every node. Costs a second, small log, with an entry for each node and beat.',
        }),
      ),
    coordination: coordinationConfigSchema.optional().meta(
      meta('Settings of sessions, transactions and failover. `false` switches them off.', {
        advice:
          'The same on every node. `lifeTtlMs` (4000): how long a silent node keeps what it owns; 300 suits local networks. `leases` (`needed`): with `always`, each death is told and counted as a failover. `etcd` ({endpoints, user, password, tls}): keeps the records in an etcd cluster.',
      }),
    ),
    sessions: sessionsConfigSchema
      .optional()
      .meta(
        meta('How many sessions this node serves, and for how long.', { advice: 'The same on every node.' }),
      ),
    raft: tuning.meta(meta('Settings of the replicated log, see its reference.')),
    messaging: tuning.meta(meta('Settings of the transport, see its reference.')),
    balancer: tuning.meta(meta('Settings of the balancer, see its reference.')),
    health: tuning.meta(meta('Settings of the path probes, see its reference.')),
  })
  .superRefine((config, context) => {
    const complain = (path: string, message: string): void =>
      context.addIssue({ code: 'custom', path: [path], message });
    if (isWildcard(config.bind.host) && config.advertise === undefined) {
      complain('advertise', 'required with a wildcard bind: nobody can dial 0.0.0.0');
    }
    if (
      config.transport.bind &&
      isWildcard(config.transport.bind.host) &&
      !config.transport.advertise &&
      !config.advertise
    ) {
      complain('transport', 'advertise is required with a wildcard bind');
    }
    if (config.quorum !== undefined && config.voters === undefined) {
      complain('quorum', 'requires voters: a node that begins alone would hold quorum for itself');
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
      complain('inspect', 'requires trace.steps above 0: only steps that are remembered can be shown');
    }
    if (config.attemptTimeoutMs > config.queryTimeoutMs) {
      complain('attemptTimeoutMs', 'must not exceed queryTimeoutMs');
    }
  });

/** The settings of a manager, with every default filled in. */
export type ManagerConfig = Omit<z.output<typeof managerConfigSchema>, 'voters'> & {
  /** The initial voters, if `voters` is a list. */
  voters?: readonly string[] | undefined;
  /** The settings of automatic voter management, if `voters` is `{ expect }`. */
  autopilot?: z.output<typeof expectedVotersSchema> | undefined;
};

/** The part of `leaveTimeoutMs` that is kept for ending this node's lease, handing over its logs and telling the others. */
export const farewellMs = ({ leaveTimeoutMs }: ManagerConfig): number => Math.min(leaveTimeoutMs / 2, 2500);

/** @throws ClusterError `MANAGER_CONFIG_INVALID` naming every bad key. */
export function parseManagerConfig(input: z.input<typeof managerConfigSchema>): ManagerConfig {
  const { voters, ...config } = parseConfig(managerConfigSchema, input, 'MANAGER_CONFIG_INVALID');
  if (voters === undefined) return config;
  return 'expect' in voters ? { ...config, autopilot: voters } : { ...config, voters };
}

/** @throws ClusterError `MANAGER_CONFIG_INVALID` */
export function parseAddress(text: string): Address {
  const parsed = splitAddress(text);
  if (parsed !== null) return parsed;
  throw managerError('MANAGER_CONFIG_INVALID', `${JSON.stringify(text)} is no host:port.`);
}

/** A photo of 5 MB fits, also as text. */
const commandBytesMax = 8 * 1024 * 1024;
/** The largest message of the log and of the transport, unless they are configured. */
const messageBytesMax = 16 * 1024 * 1024;

/** The settings of the logs of databases. Their commands are larger than usual, as far as the configured sizes of messages allow it. */
export function dataLogSettings({
  raft,
  messaging,
}: Pick<ManagerConfig, 'raft' | 'messaging'>): ManagerConfig['raft'] {
  const largest = Math.min(
    ...[raft, messaging].map((settings) => Number(settings['messageBytesMax'] ?? messageBytesMax)),
  );
  const isSmall = largest < 2 * commandBytesMax;
  return isSmall ? raft : { commandBytesMax, ...raft };
}
