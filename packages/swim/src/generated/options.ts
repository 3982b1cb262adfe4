/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { quorumConfigSchema } from '../quorum/config.ts';
import type { swimConfigSchema } from '../config.ts';

type QuorumConfigInputValues = z.input<typeof quorumConfigSchema>;

export type QuorumConfigInput = {
  /** Name of this member, as on the roster. */
  name: QuorumConfigInputValues['name'];
  /** Split-brain resolution: which side of a partition stays active. Use lease-majority wherever a coordinator runs. keep-majority gives no guarantee. Default `"roster-majority"`. */
  strategy?: QuorumConfigInputValues['strategy'];
  /** static-quorum: members that make a quorum. A roster of more than 2q - 1 members never has quorum. 1 to 128. */
  staticQuorum?: QuorumConfigInputValues['staticQuorum'];
  /** keep-oldest: when the oldest member is alone, the others stay active instead. Default `true`. */
  downIfAlone?: QuorumConfigInputValues['downIfAlone'];
  /** Heartbeat interval for grants or lease renewals. Costs n(n-1) small messages per interval. Default `1000` ms, 5 to 60000. */
  heartbeatMs?: QuorumConfigInputValues['heartbeatMs'];
  /** TTL of a grant or lease, measured from the request. A minority stays active for at most this long after a partition. Default `5000` ms, 20 to 600000. */
  quorumTtlMs?: QuorumConfigInputValues['quorumTtlMs'];
  /** Clock drift allowance: other nodes wait this share longer before they treat a grant or lease as expired. Set it above the largest clock drift between two nodes. Default `0.1`, 0.01 to 1. */
  clockMargin?: QuorumConfigInputValues['clockMargin'];
  /** How long reachability must be stable before a partition is resolved. Default by roster size: 7 s for 5, 10 s for 10, 30 s for 1000 members. By default, keep-majority instead waits for each missing member for the failure detection bound: 34 s for 5 members. 0 to 600000 ms. */
  stabilityMs?: QuorumConfigInputValues['stabilityMs'];
  /** If members keep flapping for the stability window plus this share of it, the node stands down. Default `0.75`, 0.1 to 10. */
  unstableRatio?: QuorumConfigInputValues['unstableRatio'];
  /** lease-majority: how long a side without a majority waits before it asks for the lease. Default `2000` ms, 0 to 60000. */
  minorityDelayMs?: QuorumConfigInputValues['minorityDelayMs'];
  /** lease-majority: a side that has not acquired the lease within this time stands down. On a node that holds quorum, the timeout restarts when more members are missing than at its start. Set it above quorumTtlMs, for which the other side may still hold the lease. Default `12000` ms, 20 to 600000. */
  leaseTimeoutMs?: QuorumConfigInputValues['leaseTimeoutMs'];
  /** Removes unreachable members from the roster, one at a time. Needs a roster that is changed through consensus. Default `false`. */
  shrink?: QuorumConfigInputValues['shrink'];
  /** How long the surviving side waits before each removal. Default `10000` ms, 20 to 86400000. */
  shrinkAfterMs?: QuorumConfigInputValues['shrinkAfterMs'];
  /** Minimum roster size. Default `3`, 1 to 128. */
  rosterFloor?: QuorumConfigInputValues['rosterFloor'];
  /** A roster larger than this has no quorum. Default `128`, 1 to 128. */
  rosterMax?: QuorumConfigInputValues['rosterMax'];
  /** Maximum number of fenced boot IDs that are remembered. The oldest is evicted first. Default `1024`, 16 to 65536. */
  fencesMax?: QuorumConfigInputValues['fencesMax'];
};

type SwimConfigInputValues = z.input<typeof swimConfigSchema>;

export type SwimConfigInput = {
  /** Name of this member, unique in the pool. */
  name: SwimConfigInputValues['name'];
  /** Gossip address, UDP and TCP on one port; port 0 picks a free one. */
  bind?: {
    /** Host name or IP address. */
    host: NonNullable<SwimConfigInputValues['bind']>['host'];
    /** 0 picks a free port. 0 to 65535. */
    port: NonNullable<SwimConfigInputValues['bind']>['port'];
  } | undefined;
  /** Address that others dial; default: the bound one. Required with a wildcard bind address, and behind NAT. */
  advertise?: {
    /** IP address. */
    host: NonNullable<SwimConfigInputValues['advertise']>['host'];
    /** UDP and TCP. 1 to 65535. */
    port: NonNullable<SwimConfigInputValues['advertise']>['port'];
  } | undefined;
  /** Preset for the timings that you do not set. Default `"default"`. */
  preset?: SwimConfigInputValues['preset'];
  /** Key-value tags, gossiped to every member; at most 512 bytes encoded. Default `{}`. */
  tags?: SwimConfigInputValues['tags'];
  /** Label in front of every packet. Packets with another label are refused. Prevents separate pools from merging by mistake. Serf has labels from 0.10 on. Default `""`. */
  label?: SwimConfigInputValues['label'];
  /** Networks, in CIDR form, that members may be in. Every other address is refused. Default: all. The same on every node. It limits mistakes and stray traffic, and proves no identity. */
  allowedNetworks?: SwimConfigInputValues['allowedNetworks'];
  /** Keys of 16, 24 or 32 bytes in base64. The first encrypts, all decrypt. Empty: no encryption. Default `[]`. */
  gossipKeys?: SwimConfigInputValues['gossipKeys'];
  /** What a member with `gossipKeys` does with unencrypted gossip: `refuse` it, `accept` it, or accept and `send` it. A running pool adopts a key in three rolling restarts: `send`, `accept`, `refuse`. Default `"refuse"`. */
  gossipPlaintext?: SwimConfigInputValues['gossipPlaintext'];
  /** Compresses each push/pull that this member sends, where that makes it smaller. It reads compressed data in any case. A push/pull shrinks to about a third. Disabling it saves little CPU time. Default `true`. */
  compression?: SwimConfigInputValues['compression'];
  /** Whether others may change the gossip keys of this member. */
  keyring?: {
    /** Lets other members and `serf keys` change the keys of this one. Any holder of a gossip key can then lock members out. Default `false`. */
    acceptRemote?: NonNullable<SwimConfigInputValues['keyring']>['acceptRemote'];
  } | undefined;
  /** Data directory for the incarnation, the member list and rotated gossip keys. Without it, nothing survives a restart. */
  dataDir?: SwimConfigInputValues['dataDir'];
  /** Probe interval. One member is probed per interval. A longer period means less load, and slower detection. Default `1000` ms, 10 to 60000. */
  probePeriodMs?: SwimConfigInputValues['probePeriodMs'];
  /** Timeout of a direct ping, after which indirect probes start. Set it above the 99th percentile of the round trip. Default `500` ms, 5 to 30000. */
  pingTimeoutMs?: SwimConfigInputValues['pingTimeoutMs'];
  /** Number of members that are asked for an indirect probe. Default `3`, 0 to 16. */
  indirectProbes?: SwimConfigInputValues['indirectProbes'];
  /** Also tries TCP when a ping fails, in case only UDP is blocked. Default `true`. */
  streamProbe?: SwimConfigInputValues['streamProbe'];
  /** Members that get no TCP ping, because their firewall blocks it. Default `[]`. */
  streamProbeExcept?: SwimConfigInputValues['streamProbeExcept'];
  /** Maximum suspicion timeout. Default `5000` ms, 100 to 3600000. */
  suspectTimeoutMs?: SwimConfigInputValues['suspectTimeoutMs'];
  /** Minimum suspicion timeout, in probe periods, multiplied by log10 of the pool size. Raise it if members often respond slowly. Default `1`, 0.1 to 100. */
  suspicionMult?: SwimConfigInputValues['suspicionMult'];
  /** Timeout of an unconfirmed suspicion, as a multiple of the minimum. Capped by suspectTimeoutMs. Default `6`, 1 to 100. */
  suspicionMaxMult?: SwimConfigInputValues['suspicionMaxMult'];
  /** Number of confirmations that reduce the suspicion timeout to the minimum. 0: always use the minimum. Default `2`, 0 to 16. */
  suspicionConfirmations?: SwimConfigInputValues['suspicionConfirmations'];
  /** Maximum factor by which an overloaded member lengthens its own probe period (Lifeguard). Default `8`, 1 to 64. */
  healthScoreMax?: SwimConfigInputValues['healthScoreMax'];
  /** The tag that names the datacenter of a member. Default: none, all members are near. */
  datacenterTag?: SwimConfigInputValues['datacenterTag'];
  /** Between datacenters, probePeriodMs, pingTimeoutMs and suspicion timeouts are multiplied by this. Default: 3. Use 1 if the links between datacenters are as good as a LAN. 1 to 20. */
  wanTimes?: SwimConfigInputValues['wanTimes'];
  /** Tells a suspected member of the suspicion when pinging it, so that it can refute immediately (Lifeguard). Disable it only for experiments. Default `true`. */
  buddySystem?: SwimConfigInputValues['buddySystem'];
  /** When others report the death of a member that was not suspected here, this member only suspects it, so that it can refute. Default: true. Disable it only for experiments: an asymmetric partition then gets healthy members declared dead. */
  deathNeedsSuspicion?: SwimConfigInputValues['deathNeedsSuspicion'];
  /** Gossip interval. Default `200` ms, 5 to 60000. */
  gossipPeriodMs?: SwimConfigInputValues['gossipPeriodMs'];
  /** Number of members that each gossip round is sent to. Default `3`, 1 to 32. */
  gossipFanout?: SwimConfigInputValues['gossipFanout'];
  /** Retransmit multiplier. Each member sends an update this many times, multiplied by 1 + log10 of the pool size. A higher value costs bandwidth, and leaves fewer updates to push/pull. Default `4`, 1 to 32. */
  retransmitMult?: SwimConfigInputValues['retransmitMult'];
  /** How long dead members still receive gossip, so that one that was declared dead by mistake can refute. Default `30000` ms, 0 to 86400000. */
  gossipToTheDeadMs?: SwimConfigInputValues['gossipToTheDeadMs'];
  /** Largest UDP payload. Keep it below the path MTU. Default `1400` bytes, 1200 to 65507. */
  packetBytesMax?: SwimConfigInputValues['packetBytesMax'];
  /** Interval of full state sync with another member (push/pull, anti-entropy); 0 disables it. It grows with a pool above 32 members. Default `30000` ms, 0 to 86400000. */
  pushPullPeriodMs?: SwimConfigInputValues['pushPullPeriodMs'];
  /** Interval of attempts to reconnect to dead members, which heal partitions; 0 disables them. Default `30000` ms, 0 to 86400000. */
  reconnectPeriodMs?: SwimConfigInputValues['reconnectPeriodMs'];
  /** Members that died or left are reaped after this time. Default `86400000` ms, 0 to 2592000000. */
  reapAfterMs?: SwimConfigInputValues['reapAfterMs'];
  /** Pings a joining member at its advertised address, and rejects it if it does not respond. Costs one round trip, and keeps out members whose UDP is blocked or whose address is wrong. Default `true`. */
  verifyJoiners?: SwimConfigInputValues['verifyJoiners'];
  /** Retry interval of an isolated member that looks for its pool; 0 disables it. After a restart it tries members that it knew. When all others have died, it also tries the seeds of its last join, up to twelve times less often. A seed that is not a member is redialed five times per interval. Default `5000` ms, 0 to 86400000. */
  rejoinPeriodMs?: SwimConfigInputValues['rejoinPeriodMs'];
  /** Rejoins after a restart even if this member had left. By default you call join() again. Default `false`. */
  rejoinAfterLeave?: SwimConfigInputValues['rejoinAfterLeave'];
  /** `resolve`: of two members with one name, the one that fewer others know stops, as in Serf. `report`: the conflict is only reported. Default `"resolve"`. */
  nameConflict?: SwimConfigInputValues['nameConflict'];
  /** Sends and updates a network coordinate only once another member has sent one. Default: false; in a manager, which needs none, true. */
  lazyCoordinates?: SwimConfigInputValues['lazyCoordinates'];
  /** How many addresses of reaped members are still tried every reconnectPeriodMs, so that a partition of any length heals. Beyond it, the oldest is dropped. Use 0 if dead machines never come back. Default `256`, 0 to 100000. */
  tombstonesMax?: SwimConfigInputValues['tombstonesMax'];
  /** How long a member must be dead before its name can be used at another address. After a leave, it can as soon as the old address stops responding. Default `30000` ms, 0 to 2592000000. */
  nameReclaimMs?: SwimConfigInputValues['nameReclaimMs'];
  /** Maximum time that leave() waits for queued user events to be sent, and then for its announcement to spread. Default `5000` ms, 10 to 60000. */
  leaveTimeoutMs?: SwimConfigInputValues['leaveTimeoutMs'];
  /** Timeout of a TCP exchange, including the connection. Default `10000` ms, 100 to 120000. */
  streamTimeoutMs?: SwimConfigInputValues['streamTimeoutMs'];
  /** Maximum number of events queued per consumer. Beyond it, the consumer loses the oldest, and gets one Overflow. Default `1024`, 16 to 1000000. */
  eventsMax?: SwimConfigInputValues['eventsMax'];
  /** Maximum number of members. More are rejected, counted and logged. Default `10000`, 2 to 100000. */
  membersMax?: SwimConfigInputValues['membersMax'];
  /** Maximum number of queued membership updates. Beyond it, the one that was sent most often is dropped. Default `20000`, 16 to 1000000. */
  broadcastsMax?: SwimConfigInputValues['broadcastsMax'];
  /** Largest push/pull state; a larger one is refused. Default `20971520` bytes, 65536 to 1073741824. */
  pushPullBytesMax?: SwimConfigInputValues['pushPullBytesMax'];
  /** Maximum size of decompressed content. Default `20971520` bytes, 1024 to 1073741824. */
  inflateBytesMax?: SwimConfigInputValues['inflateBytesMax'];
  /** Largest user message over TCP; a larger one is refused. Default `1048576` bytes, 0 to 1073741824. */
  userMessageBytesMax?: SwimConfigInputValues['userMessageBytesMax'];
  /** Bytes of unfinished TCP exchanges, of all peers together. A stream that goes beyond is closed. At least pushPullBytesMax. Default `67108864` bytes, 65536 to 1073741824. */
  inboundBytesMax?: SwimConfigInputValues['inboundBytesMax'];
  /** TCP exchanges accepted at a time; more are closed immediately. Default `128`, 1 to 65535. */
  inboundStreamsMax?: SwimConfigInputValues['inboundStreamsMax'];
  /** Maximum number of concurrent outbound TCP exchanges; more fail immediately. Default `128`, 1 to 65535. */
  outboundStreamsMax?: SwimConfigInputValues['outboundStreamsMax'];
  /** Maximum number of concurrent indirect probes for other members; more are dropped. Default `1024`, 1 to 65535. */
  relaysMax?: SwimConfigInputValues['relaysMax'];
  /** Addresses that one join tries, after names are resolved. Default `256`, 1 to 4096. */
  seedsMax?: SwimConfigInputValues['seedsMax'];
  /** Serf's layer: events, queries and announced leaves. */
  serf?: {
    /** Speaks Serf's protocol on top of memberlist's: user events, queries, and leaves that are announced. Default `true`. */
    enabled?: NonNullable<SwimConfigInputValues['serf']>['enabled'];
    /** Largest user event that this member sends, name and payload together. Default `512` bytes, 1 to 9216. */
    eventBytesMax?: NonNullable<SwimConfigInputValues['serf']>['eventBytesMax'];
    /** Largest query that this member sends. Default `1024` bytes, 1 to 9216. */
    queryBytesMax?: NonNullable<SwimConfigInputValues['serf']>['queryBytesMax'];
    /** Largest answer that this member sends. Default `1024` bytes, 1 to 9216. */
    responseBytesMax?: NonNullable<SwimConfigInputValues['serf']>['responseBytesMax'];
    /** Number of recent Lamport times whose user events are kept for deduplication and push/pull. Older events are discarded. Serf uses 512. Default `512`, 16 to 65536. */
    eventBuffer?: NonNullable<SwimConfigInputValues['serf']>['eventBuffer'];
    /** How many queries are remembered, so that none is answered twice. Default `512`, 16 to 65536. */
    queryBuffer?: NonNullable<SwimConfigInputValues['serf']>['queryBuffer'];
    /** Own queries that may be open at a time; more are refused. Default `256`, 1 to 65536. */
    queriesMax?: NonNullable<SwimConfigInputValues['serf']>['queriesMax'];
    /** Longest time that a query waits for answers. Default `60000` ms, 100 to 3600000. */
    queryTimeoutMaxMs?: NonNullable<SwimConfigInputValues['serf']>['queryTimeoutMaxMs'];
    /** Size of each gossip queue for queries, events and leaves; beyond it, the message sent most often is dropped. Also the number of own user events that may wait; more are refused. Default `4096`, 16 to 1000000. */
    broadcastsMax?: NonNullable<SwimConfigInputValues['serf']>['broadcastsMax'];
  } | undefined;
  /** The key-value map of every member. */
  metadata?: {
    /** Replicates a key-value map for every member. It costs a tag of four bytes. Default `true`. */
    enabled?: NonNullable<SwimConfigInputValues['metadata']>['enabled'];
    /** Anti-entropy interval for metadata. Updates are gossiped without waiting for it. Default `5000` ms, 50 to 3600000. */
    periodMs?: NonNullable<SwimConfigInputValues['metadata']>['periodMs'];
    /** Longest key that this member may write. Default `256` bytes, 1 to 4096. */
    keyBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['keyBytesMax'];
    /** Largest value that this member may write. Default `16384` bytes, 0 to 1048576. */
    valueBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['valueBytesMax'];
    /** Largest map of one member. Each key counts 32 bytes more. Beyond it, own writes are refused, and the maps of others stay as they were. The same on every member. Default `65536` bytes, 1024 to 16777216. */
    ownerBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['ownerBytesMax'];
    /** Largest size of all maps together. Beyond it, what others write is refused and counted. Default `67108864` bytes, 65536 to 1073741824. */
    totalBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['totalBytesMax'];
    /** Larger responses are sent over TCP in chunks of this size. Must be above ownerBytesMax: a map is never split. Default `131072` bytes, 4096 to 67108864. */
    chunkBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['chunkBytesMax'];
    /** How long tombstones of deleted keys are kept. A member that was down for longer gets the whole map. Default `60000` ms, 0 to 86400000. */
    tombstoneMs?: NonNullable<SwimConfigInputValues['metadata']>['tombstoneMs'];
  } | undefined;
  /** A message is refused when its incarnation is further above the known one than this. Protects from forged incarnations at the end of the range, which a member could not refute. Default `16777216`, 1 to 2147483647. */
  incarnationJumpMax?: SwimConfigInputValues['incarnationJumpMax'];
};
