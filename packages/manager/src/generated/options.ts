/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { managerConfigSchema } from '../base/config.ts';

type ManagerConfigInputValues = z.input<typeof managerConfigSchema>;

export type ManagerConfigInput = {
  /** Node name. It must be unique in the cluster and never reused for another node. Default: the ID in its certificate, then the ID stored in dataDir, otherwise a generated one. */
  nodeId?: ManagerConfigInputValues['nodeId'];
  /** Cluster name, the same on every node. Nodes with different cluster names reject each other. Default `"cluster"`. */
  clusterName?: ManagerConfigInputValues['clusterName'];
  /** Gossip address, UDP and TCP. Port 0 selects a free port. A seed node needs a fixed port. Default: a free port on 127.0.0.1. */
  bind?: Exclude<ManagerConfigInputValues['bind'], object> | {
    /** Host name or IP address. */
    host: Extract<ManagerConfigInputValues['bind'], object>['host'];
    /** Port; 0 selects a free port. 0 to 65535. */
    port: Extract<ManagerConfigInputValues['bind'], object>['port'];
  };
  /** The gossip address that other nodes connect to, if it differs from `bind`. With a wildcard bind, it defaults to the address of this machine if that has only one. */
  advertise?: Exclude<ManagerConfigInputValues['advertise'], object> | {
    /** Host name or IP address. */
    host: Extract<ManagerConfigInputValues['advertise'], object>['host'];
    /** Port; 0 selects a free port. 0 to 65535. */
    port: Extract<ManagerConfigInputValues['advertise'], object>['port'];
  };
  /** Transport address. Default: a free port on the host of `bind`; with `secrets`, the port above that of `bind`. */
  transport?: {
    /** Transport address. Default: a free port on the host of `bind`; with `secrets`, the port above that of `bind`. */
    bind?: Exclude<NonNullable<ManagerConfigInputValues['transport']>['bind'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['transport']>['bind'], object>['host'];
      /** Port; 0 selects a free port. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['transport']>['bind'], object>['port'];
    };
    /** The transport address that other nodes connect to, if it differs from `transport.bind`. */
    advertise?: Exclude<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object>['host'];
      /** Port; 0 selects a free port. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object>['port'];
    };
  } | undefined;
  /** Directory with the files of `cluster certs`. It provides `tls`, `gossipKeys`, `clusterName` and `nodeId`, unless you set them, and the transport listens one port above gossip. Of several node certificates it uses the one whose ID is the advertised address or the host name; otherwise set `nodeId`. */
  secrets?: ManagerConfigInputValues['secrets'];
  /** CA, certificate and key for mTLS, as PEM text or paths of PEM files. Required on non-loopback addresses. */
  tls?: {
    /** The certificate authorities (CAs) that this node trusts. Default: a per-user development CA, allowed on loopback only. */
    ca: NonNullable<ManagerConfigInputValues['tls']>['ca'];
    /** Certificate of this node. */
    cert: NonNullable<ManagerConfigInputValues['tls']>['cert'];
    /** Its private key. */
    key: NonNullable<ManagerConfigInputValues['tls']>['key'];
  } | undefined;
  /** Keys of 16, 24 or 32 bytes, base64; the first encrypts, all decrypt. The same on every node. Required with `tls`. Default: the key of `secrets`, or of the development CA. */
  gossipKeys?: ManagerConfigInputValues['gossipKeys'];
  /** What the node does with unencrypted gossip: `refuse` it, `accept` it, or accept and `send` it. A running cluster adopts a key in three rolling restarts: `send`, `accept`, `refuse`. Only `send` works without a key: any host can then read and forge membership and metadata. Default `"refuse"`. */
  gossipPlaintext?: ManagerConfigInputValues['gossipPlaintext'];
  /** Data directory for all durable state of the node. A node that restarts with an empty one receives a snapshot from the leader. Default: `log` in the directory of `sqlite()` or of a storage engine. Any other database, state machine or external participant needs it, or `inMemory`. */
  dataDir?: ManagerConfigInputValues['dataDir'];
  /** Runs a state machine, a database or an external participant without a data directory. Default: false. For tests and caches: the data is lost when a majority of the voters stop at the same time. */
  inMemory?: ManagerConfigInputValues['inMemory'];
  /** The Raft groups of former shards of an array, which backups and new voters may omit. Set it on every voter, in place of the shard. It is not needed any more once the shard is retired. */
  retiredShards?: ManagerConfigInputValues['retiredShards'];
  /** The Raft voters: `{ expect: 3 }` bootstraps once three nodes have met and then keeps three voters; a list names the initial voters. The same on every node. Three voters tolerate one failure, five tolerate two. `{ expect, replaceAfterMs }` replaces a voter that has been down for that long (default 60000). An empty list: a replica that waits for addNode(). Default: a new cluster of nodes with data directories grows to three voters, and any other has one. The stored Raft configuration takes precedence over a list. */
  voters?: Exclude<ManagerConfigInputValues['voters'], Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>> | {
    /** Number of voters to bootstrap with and to keep. 1 to 31. */
    expect: Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>['expect'];
    /** How long a voter may be down before a spare node replaces it. Default `60000` ms, 100 to 604800000. */
    replaceAfterMs?: Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>['replaceAfterMs'];
  };
  /** Whether a node with an empty data directory may bootstrap a new cluster. `auto` (default): as `voters` says, unless a cluster answers at `join`. `never`: it only joins an existing cluster. `alone`: with `voters.expect`, it starts as a single voter and grows when enough nodes have joined. Set `never` on every node once the cluster exists, so that a lost disk cannot cause a split brain. */
  bootstrap?: ManagerConfigInputValues['bootstrap'];
  /** Gossip addresses of other nodes. After it starts, the node retries them until it has found a peer. `host:port` or `dns:host:port` resolves to all addresses of the host. `dns+srv:_gossip._tcp.db` uses DNS SRV records. */
  join?: ManagerConfigInputValues['join'];
  /** Static transport addresses by node ID. Other addresses are learned through gossip. */
  peers?: ManagerConfigInputValues['peers'];
  /** Connects through a relay node when there is no direct path. TLS is end to end, so the relay cannot read the traffic. Default: false. Use the same value on every node: each one also acts as a relay. */
  relay?: ManagerConfigInputValues['relay'];
  /** Datacenter of this node, for locality-aware routing. Default `""`. */
  datacenter?: ManagerConfigInputValues['datacenter'];
  /** Leader placement. Default: no preferred datacenter, and balanced shard leaders. */
  leadership?: {
    /** The preferred datacenter for Raft leaders. A leader elsewhere transfers leadership to a voter there when one is available. Choose the datacenter where most writes originate, and use the same value on every node. */
    prefer?: NonNullable<ManagerConfigInputValues['leadership']>['prefer'];
    /** Spreads the leaders of the shards evenly over the voters. Default: true. A node with `false` neither gives nor takes leaderships for that purpose. */
    balance?: NonNullable<ManagerConfigInputValues['leadership']>['balance'];
  } | undefined;
  /** Rack of this node, for locality-aware routing. Default `""`. */
  rack?: ManagerConfigInputValues['rack'];
  /** Relative weight for load balancing. Default `1`, 0.01 to 1000. */
  capacity?: ManagerConfigInputValues['capacity'];
  /** Application version, gossiped to the other nodes. Default `""`. */
  version?: ManagerConfigInputValues['version'];
  /** Application-defined tags of this node. They are gossiped, and limited to about 300 bytes in total. Default `{}`. */
  metadata?: ManagerConfigInputValues['metadata'];
  /** Load balancing strategy for reads. Default `"adaptive"`. */
  strategy?: ManagerConfigInputValues['strategy'];
  /** Timeout of joinCluster(). It is extended up to fourfold while the process is starved of CPU. Default `10000` ms, 100 to 600000. */
  joinTimeoutMs?: ManagerConfigInputValues['joinTimeoutMs'];
  /** Delay between attempts to contact the seed nodes. After a slow attempt it is longer, with jitter. Default `250` ms, 10 to 60000. */
  joinRetryMs?: ManagerConfigInputValues['joinRetryMs'];
  /** Timeout of leave(), which migrates the sessions of this node and announces that it leaves. leave() takes this long only while data would otherwise be lost. Keep it below the grace period of the supervisor (terminationGracePeriodSeconds in Kubernetes). Default `60000` ms, 0 to 3600000. */
  leaveTimeoutMs?: ManagerConfigInputValues['leaveTimeoutMs'];
  /** How long leave() on a voter may wait until the other voters have a quorum without it. Default: up to 60000, but only while a spare or a replica move can restore that quorum. With a value, the node also waits for a stopped voter to return. Keep its sum with `leaveTimeoutMs` below the grace period. 0 to 3600000 ms. */
  leaveQuorumWaitMs?: ManagerConfigInputValues['leaveQuorumWaitMs'];
  /** The longest event loop stall that a node survives without losing its locks, sessions or leadership. The node lease TTL and the timeouts of Raft, gossip, the transport and queries follow from it, unless they are set. Default: 0. Use the same value on every node. Failover after a real crash takes up to seven times this much longer. 0 to 30000 ms. */
  stallToleranceMs?: ManagerConfigInputValues['stallToleranceMs'];
  /** How long stop() may take to close the node, after it has drained the message handlers. Default `5000` ms, 100 to 60000. */
  stopTimeoutMs?: ManagerConfigInputValues['stopTimeoutMs'];
  /** Default timeout of query(), propose() and read(). Default `10000` ms, 1 to 3600000. */
  queryTimeoutMs?: ManagerConfigInputValues['queryTimeoutMs'];
  /** Default timeout of addNode() and removeNode(). Allow time for a new node to receive all data. Default `60000` ms, 100 to 3600000. */
  membershipTimeoutMs?: ManagerConfigInputValues['membershipTimeoutMs'];
  /** How long a node may be unresponsive before a query is retried on another one. The earlier attempt of a write stays in flight, and the first response counts. A read on a responsive node continues, and may be hedged. Keep it above the longest expected process pause, and above the usual commit latency: each retry of a write may add a Raft log entry. Default `2000` ms, 10 to 600000. */
  attemptTimeoutMs?: ManagerConfigInputValues['attemptTimeoutMs'];
  /** Maximum staleness of a stale read; 0 = unlimited. A replica with more replication lag serves no reads. With 0, stale reads continue without a quorum. Default `10000` ms, 0 to 3600000. */
  maxStalenessMs?: ManagerConfigInputValues['maxStalenessMs'];
  /** Retry budget: retries allowed per first attempt, over a ten-second window. Default `0.2`, 0 to 1. */
  retryRatio?: ManagerConfigInputValues['retryRatio'];
  /** Retries allowed in addition to `retryRatio`. Default `10` 1/s, 0 to 10000. */
  retriesPerSecond?: ManagerConfigInputValues['retriesPerSecond'];
  /** Maximum number of queries in flight. A further one displaces a waiting one of a lower priority, or is rejected. Default `4096`, 1 to 1000000. */
  maxPendingQueries?: ManagerConfigInputValues['maxPendingQueries'];
  /** Permissions of each client, by the name in its certificate; `*` matches all others. Default: every client has all permissions. Use the same value on every node. A client that matches no entry has no permissions. */
  clients?: ManagerConfigInputValues['clients'];
  /** Rate limit of `openSession()` for each client. */
  sessionOpens?: {
    /** Sustained rate at which one client may open sessions in one database on this node. Default `2` 1/s, 0.01 to 10000. */
    perSecond?: NonNullable<ManagerConfigInputValues['sessionOpens']>['perSecond'];
    /** Sessions that one client may open in a burst. Default `20`, 1 to 10000. */
    burst?: NonNullable<ManagerConfigInputValues['sessionOpens']>['burst'];
    /** Maximum number of clients whose rate is tracked, each counted once per shard. The least recently active one is evicted. At least the number of client certificates in use, times the shards that each uses. Default `4096`, 1 to 1000000. */
    clientsMax?: NonNullable<ManagerConfigInputValues['sessionOpens']>['clientsMax'];
  } | undefined;
  /** Events buffered for a slow subscriber. Default `1024`, 16 to 1000000. */
  eventQueue?: ManagerConfigInputValues['eventQueue'];
  /** Recording for `dumpTrace()`. */
  trace?: {
    /** Number of protocol steps kept in memory for dumpTrace(); 0 disables recording. Uses about 12 MB, or up to 28 MB with large writes. Under full load it adds a third to the CPU time of a write. Default `4096`, 0 to 1000000. */
    steps?: NonNullable<ManagerConfigInputValues['trace']>['steps'];
  } | undefined;
  /** HTTP endpoints `/livez`, `/startupz`, `/readyz` and `/metrics`. Default: no port, only the Unix socket in `dataDir`. */
  admin?: {
    /** HTTP address for health probes and metrics. It has no TLS or authentication. It exposes node names, addresses and counters, and is read-only. */
    bind?: Exclude<NonNullable<ManagerConfigInputValues['admin']>['bind'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['admin']>['bind'], object>['host'];
      /** Port; 0 selects a free port. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['admin']>['bind'], object>['port'];
    };
    /** If false, a node whose admin port is in use logs a warning and starts without it. Default: true. */
    required?: NonNullable<ManagerConfigInputValues['admin']>['required'];
  } | undefined;
  /** Log output on standard error, used when no `logger` is passed. */
  log?: {
    /** Minimum log level. Default `"warn"`. */
    level?: NonNullable<ManagerConfigInputValues['log']>['level'];
    /** Plain text, or one JSON object per line. Default `"text"`. */
    format?: NonNullable<ManagerConfigInputValues['log']>['format'];
  } | undefined;
  /** Lets the lab inspect the running node at `inspectUrl`. Only local processes that know the URL can connect. Keys and the contents of messages, commands and records are redacted. */
  inspect?: ManagerConfigInputValues['inspect'];
  /** Settings of SWIM membership: see the `swim` reference. Default `{}`. */
  swim?: ManagerConfigInputValues['swim'];
  /** Settings of the quorum lease for network partitions: see the `swim` reference. Default: disabled. Use the same value on every node. It adds a small Raft group, with one entry per node and heartbeat. */
  quorum?: ManagerConfigInputValues['quorum'];
  /** Settings of the control store, which locks, sessions, transactions and failover use. `false` disables them. Use the same value on every node. `leaseTtlMs` (4000): TTL of a node lease; 300 suits a LAN. `nodeLeases` (`needed`): with `always`, every node failure is reported as a failover. `etcd` ({endpoints, user, password, tls}): uses an etcd cluster as the control store. */
  coordination?: Exclude<ManagerConfigInputValues['coordination'], object> | {
    /** TTL of a node lease: how long an unresponsive node keeps its sessions and locks. 300 suits a LAN. Default `4000` ms, 200 to 600000. */
    leaseTtlMs?: Extract<ManagerConfigInputValues['coordination'], object>['leaseTtlMs'];
    /** `always`: every node holds a lease, so every node failure is reported as a failover, even if the node owned nothing. Default `"needed"`. */
    nodeLeases?: Extract<ManagerConfigInputValues['coordination'], object>['nodeLeases'];
    /** Uses an etcd cluster (3.4 or newer) as the control store. */
    etcd?: {
      /** etcd client URLs, such as `https://10.0.0.1:2379`. */
      endpoints: NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['endpoints'];
      /** User name. Required if etcd authentication is enabled. */
      user?: NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['user'];
      /** Password of that user. */
      password?: NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['password'];
      /** PEM text, or paths of PEM files. */
      tls?: {
        /** CA certificate that signed the server certificates. */
        ca?: NonNullable<NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['tls']>['ca'];
        /** Client certificate. */
        cert?: NonNullable<NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['tls']>['cert'];
        /** Private key of the client certificate. */
        key?: NonNullable<NonNullable<Extract<ManagerConfigInputValues['coordination'], object>['etcd']>['tls']>['key'];
      } | undefined;
    } | undefined;
  };
  /** Limits on the number and lifetime of sessions. The same on every node. */
  sessions?: {
    /** Maximum open sessions on this node. Calls that would open more are rejected. Default `250000`, 1 to 10000000. */
    max?: NonNullable<ManagerConfigInputValues['sessions']>['max'];
    /** Memory limit for sessions and backup replicas on this node. Above it, the node opens no new sessions. Default `536870912` bytes, 1000000 to 68719476736. */
    bytesMax?: NonNullable<ManagerConfigInputValues['sessions']>['bytesMax'];
    /** Idle timeout: a session without requests for this long is closed. Default `3600000` ms, 60000 to 604800000. */
    idleMs?: NonNullable<ManagerConfigInputValues['sessions']>['idleMs'];
    /** Migrates sessions to the datacenter that calls them most. Default: true. */
    followCallers?: NonNullable<ManagerConfigInputValues['sessions']>['followCallers'];
    /** Where the backup replica of a migrated session goes. Default: to the same datacenter only if it shared the owner's before. `home`: calls stay within the datacenter. `elsewhere`: sessions survive the loss of the datacenter. */
    backupPlacement?: NonNullable<ManagerConfigInputValues['sessions']>['backupPlacement'];
  } | undefined;
  /** Continuous backup, for point-in-time recovery. Default: disabled. Use the same value on every node. */
  backups?: {
    /** The backup store: a directory that all voters share, or `s3://bucket/prefix`. */
    to: NonNullable<ManagerConfigInputValues['backups']>['to'];
    /** Interval between restore points. Default `5000` ms, 100 to 3600000. */
    everyMs?: NonNullable<ManagerConfigInputValues['backups']>['everyMs'];
    /** Retention: how far back the cluster can be restored. Default `604800000` ms, 1000 to 3153600000000. */
    keepMs?: NonNullable<ManagerConfigInputValues['backups']>['keepMs'];
  } | undefined;
  /** Settings of Raft: see the `raft` reference. Default `{}`. */
  raft?: ManagerConfigInputValues['raft'];
  /** Settings of the transport: see the `transport` reference. Default `{}`. */
  messaging?: ManagerConfigInputValues['messaging'];
  /** Settings of the load balancer: see the `balancer` reference. Default `{}`. */
  balancer?: ManagerConfigInputValues['balancer'];
  /** Settings of path monitoring: see the `health` reference. Default `{}`. */
  health?: ManagerConfigInputValues['health'];
};
