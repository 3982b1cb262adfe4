/** Generated from the schemas of the settings by `pnpm diagrams`. */
import type * as z from 'zod';
import type { quorumConfigSchema } from '../quorum/config.ts';
import type { swimConfigSchema } from '../config.ts';

type QuorumConfigInputValues = z.input<typeof quorumConfigSchema>;

export type QuorumConfigInput = {
  /** Name of this member, as on the roster. */
  name: QuorumConfigInputValues['name'];
  /** Decides which side of a partition goes on. Use lease-majority wherever a coordinator runs. keep-majority promises nothing. Default `"roster-majority"`. */
  strategy?: QuorumConfigInputValues['strategy'];
  /** static-quorum: members that make a quorum. A roster of more than 2q - 1 members never has quorum. 1 to 128. */
  staticQuorum?: QuorumConfigInputValues['staticQuorum'];
  /** keep-oldest: when the oldest member is alone, the others go on instead. Default `true`. */
  downIfAlone?: QuorumConfigInputValues['downIfAlone'];
  /** Time between two requests for grants, or for the lease. Each member asks every other: n(n-1) small messages in a period. Default `1000` ms, 5 to 60000. */
  beatPeriodMs?: QuorumConfigInputValues['beatPeriodMs'];
  /** How long a grant or a lease counts, from when it was asked for. A minority goes on for at most so long after it was cut off. Default `5000` ms, 20 to 600000. */
  quorumTtlMs?: QuorumConfigInputValues['quorumTtlMs'];
  /** Share by which others wait longer, before they take a grant or a lease for expired. Above the largest difference in the rate of two clocks. Default `0.1`, 0.01 to 1. */
  clockMargin?: QuorumConfigInputValues['clockMargin'];
  /** How long nothing may change before a partition is decided. Default by roster size: 7 s for 5, 10 s for 10, 30 s for 1000 members. 0 to 600000 ms. */
  stabilityMs?: QuorumConfigInputValues['stabilityMs'];
  /** When members keep coming and going for the stability window and this share of it more, the node stands down. Default `0.75`, 0.1 to 10. */
  unstableRatio?: QuorumConfigInputValues['unstableRatio'];
  /** lease-majority: how long a side without a majority waits before it asks for the lease. Default `2000` ms, 0 to 60000. */
  minorityDelayMs?: QuorumConfigInputValues['minorityDelayMs'];
  /** lease-majority: a side that has not got the lease within this time stands down. Above quorumTtlMs, which the other side may still have. Default `12000` ms, 20 to 600000. */
  leaseTimeoutMs?: QuorumConfigInputValues['leaseTimeoutMs'];
  /** Removes members that stay away from the roster, one at a time. Needs a roster that changes by agreement. Default `false`. */
  shrink?: QuorumConfigInputValues['shrink'];
  /** How long a side must have gone on before each removal. Default `10000` ms, 20 to 86400000. */
  shrinkAfterMs?: QuorumConfigInputValues['shrinkAfterMs'];
  /** The roster never gets smaller than this. Default `3`, 1 to 128. */
  rosterFloor?: QuorumConfigInputValues['rosterFloor'];
  /** A roster larger than this has no quorum. Default `128`, 1 to 128. */
  rosterMax?: QuorumConfigInputValues['rosterMax'];
  /** How many refused lives of members are remembered. Beyond it, the oldest is forgotten. Default `1024`, 16 to 65536. */
  fencesMax?: QuorumConfigInputValues['fencesMax'];
};

type SwimConfigInputValues = z.input<typeof swimConfigSchema>;

export type SwimConfigInput = {
  /** Name of this member, unique in the pool. */
  name: SwimConfigInputValues['name'];
  /** Gossip address, UDP and TCP on one port; port 0 takes a free one. */
  bind?: {
    /** Host name or IP address. */
    host: NonNullable<SwimConfigInputValues['bind']>['host'];
    /** 0 takes a free one. 0 to 65535. */
    port: NonNullable<SwimConfigInputValues['bind']>['port'];
  } | undefined;
  /** Address that others dial; default: the bound one. Required with a wildcard bind address, and behind NAT. */
  advertise?: {
    /** IP address. */
    host: NonNullable<SwimConfigInputValues['advertise']>['host'];
    /** UDP and TCP. 1 to 65535. */
    port: NonNullable<SwimConfigInputValues['advertise']>['port'];
  } | undefined;
  /** Timings for the keys that are not given. Default `"default"`. */
  preset?: SwimConfigInputValues['preset'];
  /** Spread to every member; at most 512 bytes encoded. Default `{}`. */
  tags?: SwimConfigInputValues['tags'];
  /** Label in front of every packet. Packets with another label are refused. Keeps pools apart that reach each other by mistake. Serf has labels from 0.10 on. Default `""`. */
  label?: SwimConfigInputValues['label'];
  /** Networks, in CIDR form, that members may be in. Every other address is refused. Default: all. The same on every node. It limits mistakes and stray traffic, and proves no identity. */
  allowedNetworks?: SwimConfigInputValues['allowedNetworks'];
  /** Keys of 16, 24 or 32 bytes in base64. The first encrypts, all decrypt. None: plain text. Default `[]`. */
  gossipKeys?: SwimConfigInputValues['gossipKeys'];
  /** Compresses each push/pull that this member sends, where that makes it smaller. It reads compressed data in any case. A push/pull shrinks to about a third. Off saves little time. Default `true`. */
  compression?: SwimConfigInputValues['compression'];
  /** Whether others may change the gossip keys of this member. */
  keyring?: {
    /** Lets other members and `serf keys` change the keys of this one. Anybody with a key can then shut others out. Default `false`. */
    acceptRemote?: NonNullable<SwimConfigInputValues['keyring']>['acceptRemote'];
  } | undefined;
  /** Folder for the incarnation, the known members and changed gossip keys. Without it nothing is kept over a restart. */
  dataDir?: SwimConfigInputValues['dataDir'];
  /** One member is probed in each period. A longer period means less load, and slower detection. Default `1000` ms, 10 to 60000. */
  probePeriodMs?: SwimConfigInputValues['probePeriodMs'];
  /** How long to wait for an answer. Then other members are asked to try. Set it above the 99th percentile of the round trip. Default `500` ms, 5 to 30000. */
  pingTimeoutMs?: SwimConfigInputValues['pingTimeoutMs'];
  /** How many other members are asked to try. Default `3`, 0 to 16. */
  indirectProbes?: SwimConfigInputValues['indirectProbes'];
  /** Also tries TCP when a ping fails, in case only UDP is blocked. Default `true`. */
  streamProbe?: SwimConfigInputValues['streamProbe'];
  /** Members that get no TCP ping, because their firewall blocks it. Default `[]`. */
  streamProbeExcept?: SwimConfigInputValues['streamProbeExcept'];
  /** Longest time that a member stays suspected. Default `5000` ms, 100 to 3600000. */
  suspectTimeoutMs?: SwimConfigInputValues['suspectTimeoutMs'];
  /** Shortest time of a suspicion: so many probe periods, times log10 of the pool size. Raise it where members are often slow to answer. Default `1`, 0.1 to 100. */
  suspicionMult?: SwimConfigInputValues['suspicionMult'];
  /** A suspicion that nobody confirms lasts so many times the shortest time, and at most suspectTimeoutMs. Default `6`, 1 to 100. */
  suspicionMaxMult?: SwimConfigInputValues['suspicionMaxMult'];
  /** After so many confirmations by others, a suspicion lasts only the shortest time. 0: it always does. Default `2`, 0 to 16. */
  suspicionConfirmations?: SwimConfigInputValues['suspicionConfirmations'];
  /** A member that is slow itself probes less often, down to this factor. Default `8`, 1 to 64. */
  healthScoreMax?: SwimConfigInputValues['healthScoreMax'];
  /** The tag that names the datacenter of a member. Default: none, all members are near. */
  datacenterTag?: SwimConfigInputValues['datacenterTag'];
  /** Between datacenters, probePeriodMs, pingTimeoutMs and suspicions are so many times as long. Default: 3. 1 where datacenters are as well connected as the machines in one. 1 to 20. */
  wanTimes?: SwimConfigInputValues['wanTimes'];
  /** Tells a suspected member of the suspicion when pinging it, so that it can refute at once (Lifeguard). Turn it off only to compare. Default `true`. */
  buddySystem?: SwimConfigInputValues['buddySystem'];
  /** When others report the death of a member that was not suspected here, this member only suspects it, so that it can refute. Default: true. Turn it off only to compare: then a member that is cut off in one direction makes others declare healthy members dead. */
  deathNeedsSuspicion?: SwimConfigInputValues['deathNeedsSuspicion'];
  /** Time between gossip rounds. Default `200` ms, 5 to 60000. */
  gossipPeriodMs?: SwimConfigInputValues['gossipPeriodMs'];
  /** How many members get news in a round. Default `3`, 1 to 32. */
  gossipFanout?: SwimConfigInputValues['gossipFanout'];
  /** A member passes each piece of news on so many times, and as often again for each power of ten of the pool size. A higher value costs bytes, and fewer members have to wait for push/pull. Default `4`, 1 to 32. */
  retransmitMult?: SwimConfigInputValues['retransmitMult'];
  /** How long dead members still get news, so that one that was declared dead by mistake can refute. Default `30000` ms, 0 to 86400000. */
  gossipToTheDeadMs?: SwimConfigInputValues['gossipToTheDeadMs'];
  /** Largest UDP payload. Keep it below the path MTU. Default `1400` bytes, 1200 to 65507. */
  packetBytesMax?: SwimConfigInputValues['packetBytesMax'];
  /** Time between two full exchanges with another member (push/pull); 0: none. It grows with a pool above 32 members. Default `30000` ms, 0 to 86400000. */
  pushPullPeriodMs?: SwimConfigInputValues['pushPullPeriodMs'];
  /** Time between two tries to reach dead members over TCP, so that a partition heals; 0: none. Default `30000` ms, 0 to 86400000. */
  reconnectPeriodMs?: SwimConfigInputValues['reconnectPeriodMs'];
  /** Members that died or left are forgotten after this time. Default `86400000` ms, 0 to 2592000000. */
  reapAfterMs?: SwimConfigInputValues['reapAfterMs'];
  /** Pings a newcomer at its address before it is admitted. One that does not answer is refused, with the reason. Costs one round trip, and keeps out members whose UDP is blocked or whose address is wrong. Default `true`. */
  verifyJoiners?: SwimConfigInputValues['verifyJoiners'];
  /** Time between two tries of a lonely member to find others; 0: none. After a restart it tries members that it knew. When all others have died, it also tries the seeds of its last join, up to twelve times less often. Default `5000` ms, 0 to 86400000. */
  rejoinPeriodMs?: SwimConfigInputValues['rejoinPeriodMs'];
  /** Rejoins after a restart even if this member had left. By default you call join() again. Default `false`. */
  rejoinAfterLeave?: SwimConfigInputValues['rejoinAfterLeave'];
  /** `resolve`: of two members with one name, the one that fewer others know stops, as in Serf. `report`: the conflict is only told. Default `"resolve"`. */
  nameConflict?: SwimConfigInputValues['nameConflict'];
  /** Sends and updates a network coordinate only once another member has sent one. Left out: false; in a manager, which needs none, true. */
  lazyCoordinates?: SwimConfigInputValues['lazyCoordinates'];
  /** How many addresses of forgotten members are still tried every reconnectPeriodMs, so that a partition of any length heals. Beyond it, the oldest is dropped. 0 where machines that died never come back. Default `256`, 0 to 100000. */
  forgottenMax?: SwimConfigInputValues['forgottenMax'];
  /** A member may come back at another address after it was dead for so long. One that had left may as soon as nobody answers at its old address. Default `30000` ms, 0 to 2592000000. */
  nameReclaimMs?: SwimConfigInputValues['nameReclaimMs'];
  /** Longest time that leave() waits until the others know. Default `5000` ms, 10 to 60000. */
  leaveTimeoutMs?: SwimConfigInputValues['leaveTimeoutMs'];
  /** Longest time of a TCP exchange, connecting included. Default `10000` ms, 100 to 120000. */
  streamTimeoutMs?: SwimConfigInputValues['streamTimeoutMs'];
  /** Events that may wait for one reader. Beyond it, the reader loses the oldest, and gets one Overflow. Default `1024`, 16 to 1000000. */
  eventsMax?: SwimConfigInputValues['eventsMax'];
  /** Largest number of members. More are refused and counted. Default `10000`, 2 to 100000. */
  membersMax?: SwimConfigInputValues['membersMax'];
  /** Pieces of news that may wait to be sent. Beyond it, the one that was sent most often is dropped. Default `20000`, 16 to 1000000. */
  broadcastsMax?: SwimConfigInputValues['broadcastsMax'];
  /** Largest push/pull state; a larger one is refused. Default `20971520` bytes, 65536 to 1073741824. */
  pushPullBytesMax?: SwimConfigInputValues['pushPullBytesMax'];
  /** Largest size that compressed content may unfold to. Default `20971520` bytes, 1024 to 1073741824. */
  inflateBytesMax?: SwimConfigInputValues['inflateBytesMax'];
  /** Largest user message over TCP; a larger one is refused. Default `1048576` bytes, 0 to 1073741824. */
  userMessageBytesMax?: SwimConfigInputValues['userMessageBytesMax'];
  /** Bytes of unfinished TCP exchanges, of all peers together. A stream that goes beyond is closed. At least pushPullBytesMax. Default `67108864` bytes, 65536 to 1073741824. */
  inboundBytesMax?: SwimConfigInputValues['inboundBytesMax'];
  /** TCP exchanges accepted at a time; more are closed at once. Default `128`, 1 to 65535. */
  inboundStreamsMax?: SwimConfigInputValues['inboundStreamsMax'];
  /** TCP exchanges that this member may begin at a time; more fail at once. Default `128`, 1 to 65535. */
  outboundStreamsMax?: SwimConfigInputValues['outboundStreamsMax'];
  /** Probes that this member makes for others at a time; more are dropped. Default `1024`, 1 to 65535. */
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
    /** How many user events are remembered, so that none is told twice and members that missed one get it. Default `512`, 16 to 65536. */
    eventBuffer?: NonNullable<SwimConfigInputValues['serf']>['eventBuffer'];
    /** How many queries are remembered, so that none is answered twice. Default `512`, 16 to 65536. */
    queryBuffer?: NonNullable<SwimConfigInputValues['serf']>['queryBuffer'];
    /** Own queries that may be open at a time; more are refused. Default `256`, 1 to 65536. */
    queriesMax?: NonNullable<SwimConfigInputValues['serf']>['queriesMax'];
    /** Longest time that a query waits for answers. Default `60000` ms, 100 to 3600000. */
    queryTimeoutMaxMs?: NonNullable<SwimConfigInputValues['serf']>['queryTimeoutMaxMs'];
    /** Queries, events and leaves that may wait to be sent, of each kind. Beyond it, the one that was sent most often is dropped. Default `4096`, 16 to 1000000. */
    broadcastsMax?: NonNullable<SwimConfigInputValues['serf']>['broadcastsMax'];
  } | undefined;
  /** The key-value map of every member. */
  metadata?: {
    /** Holds a key-value map of every member. It costs a tag of four bytes. Default `true`. */
    enabled?: NonNullable<SwimConfigInputValues['metadata']>['enabled'];
    /** Time between two comparisons of all maps with another member. News does not wait for it. Default `5000` ms, 50 to 3600000. */
    periodMs?: NonNullable<SwimConfigInputValues['metadata']>['periodMs'];
    /** Longest key that this member may write. Default `256` bytes, 1 to 4096. */
    keyBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['keyBytesMax'];
    /** Largest value that this member may write. Default `16384` bytes, 0 to 1048576. */
    valueBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['valueBytesMax'];
    /** Largest map of one member. Each key counts 32 bytes more. Beyond it, own writes are refused, and the maps of others stay as they were. The same on every member. Default `65536` bytes, 1024 to 16777216. */
    ownerBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['ownerBytesMax'];
    /** Largest size of all maps together. Beyond it, what others write is refused and counted. Default `67108864` bytes, 65536 to 1073741824. */
    totalBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['totalBytesMax'];
    /** Larger answers go over TCP in pieces of this size. Must be above ownerBytesMax: a map is never cut. Default `131072` bytes, 4096 to 67108864. */
    pieceBytesMax?: NonNullable<SwimConfigInputValues['metadata']>['pieceBytesMax'];
    /** How long deleted keys are remembered. A member that was away for longer gets the whole map. Default `60000` ms, 0 to 86400000. */
    tombstoneMs?: NonNullable<SwimConfigInputValues['metadata']>['tombstoneMs'];
  } | undefined;
  /** A message is refused when its incarnation is further above the known one than this. Protects from forged incarnations at the end of the range, which a member could not refute. Default `16777216`, 1 to 2147483647. */
  incarnationJumpMax?: SwimConfigInputValues['incarnationJumpMax'];
};
