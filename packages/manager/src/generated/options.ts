/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { managerConfigSchema } from '../config.ts';

type ManagerConfigInputValues = z.input<typeof managerConfigSchema>;

export type ManagerConfigInput = {
  /** Name of this node, unique in the cluster for ever. Default: the id in its certificate, else the one that its dataDir was first used with, else generated. */
  nodeId?: ManagerConfigInputValues['nodeId'];
  /** Name of the cluster, the same on every node; nodes of different names refuse one another. Default `"cluster"`. */
  clusterName?: ManagerConfigInputValues['clusterName'];
  /** Gossip address, UDP and TCP; port 0 = a free one. A seed needs a fixed port. Default: a free port of 127.0.0.1. */
  bind?: Exclude<ManagerConfigInputValues['bind'], object> | {
    /** Host name or IP address. */
    host: Extract<ManagerConfigInputValues['bind'], object>['host'];
    /** 0 takes a free one. 0 to 65535. */
    port: Extract<ManagerConfigInputValues['bind'], object>['port'];
  };
  /** What other nodes dial instead of `bind`; required with a wildcard bind. */
  advertise?: Exclude<ManagerConfigInputValues['advertise'], object> | {
    /** Host name or IP address. */
    host: Extract<ManagerConfigInputValues['advertise'], object>['host'];
    /** 0 takes a free one. 0 to 65535. */
    port: Extract<ManagerConfigInputValues['advertise'], object>['port'];
  };
  /** Address of the message transport; default: bind's host, a free port. */
  transport?: {
    /** Address of the message transport; default: bind's host, a free port. */
    bind?: Exclude<NonNullable<ManagerConfigInputValues['transport']>['bind'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['transport']>['bind'], object>['host'];
      /** 0 takes a free one. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['transport']>['bind'], object>['port'];
    };
    /** What others dial instead of it. */
    advertise?: Exclude<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object>['host'];
      /** 0 takes a free one. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['transport']>['advertise'], object>['port'];
    };
  } | undefined;
  /** Authority, certificate and key: PEM text or paths of PEM files. Required beyond loopback. */
  tls?: {
    /** Authorities that other nodes may be certified by. Default: one that is made for this user, and works on loopback only. */
    ca: NonNullable<ManagerConfigInputValues['tls']>['ca'];
    /** Certificate of this node. */
    cert: NonNullable<ManagerConfigInputValues['tls']>['cert'];
    /** Its private key. */
    key: NonNullable<ManagerConfigInputValues['tls']>['key'];
  } | undefined;
  /** Keys of 16, 24 or 32 bytes, base64; the first encrypts, all decrypt. The same on every node. Default: gossip is not encrypted. */
  gossipKeys?: ManagerConfigInputValues['gossipKeys'];
  /** Folder of all that the node keeps over a restart. A node that comes back without it gets everything from the others. Default: `log` in the folder of `sqlite()`, and without that memory only. */
  dataDir?: ManagerConfigInputValues['dataDir'];
  /** The Raft voters: `{ expect: 3 }` bootstraps once three nodes have met and then keeps three voters; a list names the initial voters. The same on every node. Three voters tolerate one failure, five tolerate two. `{ expect, replaceAfterMs }` replaces a voter that has been down for that long (default 60000). An empty list: a replica that waits for addNode(). Default: this node alone, until it joins a cluster. The stored Raft configuration takes precedence over a list. */
  voters?: Exclude<ManagerConfigInputValues['voters'], Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>> | {
    /** Number of voters to bootstrap with and to keep. 1 to 31. */
    expect: Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>['expect'];
    /** How long a voter may be down before a spare node replaces it. Default `60000` ms, 100 to 604800000. */
    replaceAfterMs?: Exclude<ManagerConfigInputValues['voters'], readonly unknown[] | undefined>['replaceAfterMs'];
  };
  /** Whether a node with an empty data directory may bootstrap a new cluster. `auto` (default): as `voters` says, unless a cluster answers at `join`. `never`: it only joins an existing cluster. `alone`: with `voters.expect`, it starts as a single voter and grows when enough nodes have joined. Set `never` on every node once the cluster exists, so that a lost disk cannot cause a split brain. */
  bootstrap?: ManagerConfigInputValues['bootstrap'];
  /** Gossip addresses of other nodes. After its start, the node tries them until it knows another one. `host:port` stands for every address of that name, also as `dns:host:port`; `dns+srv:_gossip._tcp.db` for the names and ports that DNS lists there. */
  join?: ManagerConfigInputValues['join'];
  /** Transport addresses known beforehand, by node id; gossip supplies the others. */
  peers?: ManagerConfigInputValues['peers'];
  /** Reaches a node over a third one when there is no direct path. The third cannot read anything. Default: false. The same on every node: each is a relay for others, too. */
  relay?: ManagerConfigInputValues['relay'];
  /** Datacentre of this node, for locality. Default `""`. */
  datacenter?: ManagerConfigInputValues['datacenter'];
  /** Which node leads. Default: whoever is elected. */
  leadership?: {
    /** Datacentre whose voters lead the logs. Whoever leads elsewhere hands over when one of them can. The one where most writes come from, and the same on every node. */
    prefer?: NonNullable<ManagerConfigInputValues['leadership']>['prefer'];
  } | undefined;
  /** Rack of this node, for locality. Default `""`. */
  rack?: ManagerConfigInputValues['rack'];
  /** Relative weight in routing. Default `1`, 0.01 to 1000. */
  capacity?: ManagerConfigInputValues['capacity'];
  /** Version of the application, shown to others. Default `""`. */
  version?: ManagerConfigInputValues['version'];
  /** Free tags of this node, gossiped; about 300 bytes in all. Default `{}`. */
  metadata?: ManagerConfigInputValues['metadata'];
  /** How reads are routed. Default `"adaptive"`. */
  strategy?: ManagerConfigInputValues['strategy'];
  /** How long joinCluster tries. On a machine that is too busy, up to four times as long. Default `10000` ms, 100 to 600000. */
  joinTimeoutMs?: ManagerConfigInputValues['joinTimeoutMs'];
  /** Pause between two rounds of seeds. Default `250` ms, 10 to 60000. */
  joinRetryMs?: ManagerConfigInputValues['joinRetryMs'];
  /** How long leave() may take to give the sessions of this node to others, and to tell them that it goes. It takes as long only while something would be lost. Below the time after which the process is ended, in Kubernetes terminationGracePeriodSeconds. Default `60000` ms, 0 to 3600000. */
  leaveTimeoutMs?: ManagerConfigInputValues['leaveTimeoutMs'];
  /** How long leave() of a voter may wait until the other voters can do without it. Default: 0. For nodes that an orchestrator updates: it may stop one while another is down. Below the time after which the process is ended, together with `leaveTimeoutMs`. 0 to 3600000 ms. */
  spareMs?: ManagerConfigInputValues['spareMs'];
  /** How long stop() waits until everything is closed. Default `5000` ms, 100 to 60000. */
  stopTimeoutMs?: ManagerConfigInputValues['stopTimeoutMs'];
  /** Default deadline of query, propose and read. Default `10000` ms, 1 to 3600000. */
  queryTimeoutMs?: ManagerConfigInputValues['queryTimeoutMs'];
  /** Default deadline of addNode and removeNode. A new node first copies all data. Default `60000` ms, 100 to 3600000. */
  rosterTimeoutMs?: ManagerConfigInputValues['rosterTimeoutMs'];
  /** How long one node may take. Then another is asked. Above the slowest expected query. Default `2000` ms, 10 to 600000. */
  attemptTimeoutMs?: ManagerConfigInputValues['attemptTimeoutMs'];
  /** Greatest age of the data that a stale read sees; 0 = any age. A replica that is behind for longer gets no reads. With 0, reads go on without a majority. Default `10000` ms, 0 to 3600000. */
  maxStalenessMs?: ManagerConfigInputValues['maxStalenessMs'];
  /** Retries allowed per first try, over ten seconds. Default `0.2`, 0 to 1. */
  retryRatio?: ManagerConfigInputValues['retryRatio'];
  /** Retries allowed in addition. Default `10` 1/s, 0 to 10000. */
  retriesPerSecond?: ManagerConfigInputValues['retriesPerSecond'];
  /** Queries that may be under way; more are refused. Default `4096`, 1 to 1000000. */
  maxPendingQueries?: ManagerConfigInputValues['maxPendingQueries'];
  /** What each client may do, by the name in its certificate; `*`: all others. Left out: every client may do everything. The same on every node. A client that neither has its name nor `*` here may do nothing. */
  clients?: ManagerConfigInputValues['clients'];
  /** How many sessions a client may open with `openSession()`. */
  sessionOpens?: {
    /** Sessions one client may open at this node, sustained. Default `2` 1/s, 0.01 to 10000. */
    perSecond?: NonNullable<ManagerConfigInputValues['sessionOpens']>['perSecond'];
    /** Sessions it may open at once. Default `20`, 1 to 10000. */
    burst?: NonNullable<ManagerConfigInputValues['sessionOpens']>['burst'];
    /** Clients whose rate is remembered. Beyond it, the one that was quiet the longest is forgotten. At least the number of client certificates in use. Default `4096`, 1 to 1000000. */
    clientsMax?: NonNullable<ManagerConfigInputValues['sessionOpens']>['clientsMax'];
  } | undefined;
  /** Events kept for a slow subscriber. Default `1024`, 16 to 1000000. */
  eventQueue?: ManagerConfigInputValues['eventQueue'];
  /** What `dumpTrace()` can write. */
  trace?: {
    /** Steps of its cores a node remembers for dumpTrace(); 0 = none. Costs about 12 MB, with large writes up to 28 MB, and, under full load, a third more processor time for each write. Default `4096`, 0 to 1000000. */
    steps?: NonNullable<ManagerConfigInputValues['trace']>['steps'];
  } | undefined;
  /** `/livez`, `/startupz`, `/readyz` and `/metrics` by HTTP. Default: no port, only the socket in `dataDir`. */
  admin?: {
    /** Address for probes and metrics by HTTP. Everybody who reaches it can read names, addresses and counters, and change nothing. It has no TLS. */
    bind?: Exclude<NonNullable<ManagerConfigInputValues['admin']>['bind'], object> | {
      /** Host name or IP address. */
      host: Extract<NonNullable<ManagerConfigInputValues['admin']>['bind'], object>['host'];
      /** 0 takes a free one. 0 to 65535. */
      port: Extract<NonNullable<ManagerConfigInputValues['admin']>['bind'], object>['port'];
    };
    /** With false, a node whose port is taken warns, and starts without it. Left out: true. */
    required?: NonNullable<ManagerConfigInputValues['admin']>['required'];
  } | undefined;
  /** The log on standard error, where no `logger` is given. */
  log?: {
    /** The least important messages that are written. Default `"warn"`. */
    level?: NonNullable<ManagerConfigInputValues['log']>['level'];
    /** A line for people, or one of JSON for programs. Default `"text"`. */
    format?: NonNullable<ManagerConfigInputValues['log']>['format'];
  } | undefined;
  /** Whether the lab may watch the steps of this node while it runs, at the address that `inspectUrl` gives. Only programs on this machine that know the address can read it. What your messages, commands and records hold is left out, and so are keys. */
  inspect?: ManagerConfigInputValues['inspect'];
  /** Settings of the membership, see its reference. Default `{}`. */
  swim?: ManagerConfigInputValues['swim'];
  /** Settings of quorum in partitions, see the reference of swim. Absent: the manager keeps none. The same on every node. Costs a second, small log, with an entry for each node and beat. */
  quorum?: ManagerConfigInputValues['quorum'];
  /** Settings of sessions, transactions and failover. `false` switches them off. The same on every node. `lifeTtlMs` (4000): how long a silent node keeps what it owns; 300 suits local networks. `leases` (`needed`): with `always`, each death is told and counted as a failover. `etcd` ({endpoints, user, password, tls}): keeps the records in an etcd cluster. */
  coordination?: Exclude<ManagerConfigInputValues['coordination'], object> | {
    /** TTL of a node lease: how long an unresponsive node keeps its sessions and locks. 300 suits a LAN. Default `4000` ms, 200 to 600000. */
    lifeTtlMs?: Extract<ManagerConfigInputValues['coordination'], object>['lifeTtlMs'];
    /** `always`: every node holds a lease, so every node failure is reported as a failover, even if the node owned nothing. Default `"needed"`. */
    lives?: Extract<ManagerConfigInputValues['coordination'], object>['lives'];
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
  /** How many sessions this node serves, and for how long. The same on every node. */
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
    copyAt?: NonNullable<ManagerConfigInputValues['sessions']>['copyAt'];
  } | undefined;
  /** Settings of the replicated log, see its reference. Default `{}`. */
  raft?: ManagerConfigInputValues['raft'];
  /** Settings of the transport, see its reference. Default `{}`. */
  messaging?: ManagerConfigInputValues['messaging'];
  /** Settings of the balancer, see its reference. Default `{}`. */
  balancer?: ManagerConfigInputValues['balancer'];
  /** Settings of the path probes, see its reference. Default `{}`. */
  health?: ManagerConfigInputValues['health'];
};
