/**
 * Condenses the member list, the local Raft log and the stored bootstrap state into the few facts that `manager.bootstrap`, joins and
 * removals decide on.
 */
import type { LogClaim } from './log-claim.ts';
import { isForeign, isRestoreOf, logIdOf, yieldsTo } from './precedence.ts';

/** Another node, as gossip describes it. */
export interface Peer {
  readonly id: string;
  /** `alive` includes suspected nodes. */
  readonly state: 'alive' | 'dead' | 'left';
  /** Null until the node has announced one. */
  readonly claim: LogClaim | null;
  /** Its `BootstrapSettings.expect`. */
  readonly expect: number;
  /** Changes when the node restarts. */
  readonly incarnation: number;
}

/** The Raft groups of this node. */
export interface LocalLog {
  /** Null until the first leader has assigned the log ID. */
  readonly id: string | null;
  /** The ID in the entries, while `id` is null. A node that failed right after it was added has not learned that it is committed. */
  readonly uncommittedId?: string;
  readonly standing: 'voter' | 'learner' | 'none';
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly term: number;
  readonly hasLeader: boolean;
  /** The log has no entries. */
  readonly isBlank: boolean;
  /** Whether the application has written to it. `unknown` while a stored log is replayed. */
  readonly content: 'none' | 'unknown' | 'some';
  /** Like `content`, but for the whole cluster, and including locks and sessions. Default: `content`. */
  readonly usage?: 'none' | 'unknown' | 'some';
  /** The log has stopped after an error. It hears of no configuration change. */
  readonly hasFailed?: boolean;
  /** The entries came from a leader on another node. */
  readonly isReplica: boolean;
  /** The number of committed voters in the Raft group that has the fewest. */
  readonly fewestVoters: number;
}

/** What bootstrap keeps in the data directory. */
export interface BootstrapState {
  /** Nodes that hold or may hold the cluster's log. No cluster is bootstrapped without asking each of them. */
  readonly holders: readonly string[];
  /** The members of the cluster that this node was fenced for; empty if it is not fenced. */
  readonly fencedBy: readonly string[];
  /** The highest term that this node has seen without being a member. A new log starts above it. */
  readonly term: number;
  /** For a node without a log: the last known voters of its cluster, if they store their data. Only `removeNode` declares them lost. */
  readonly voters?: readonly string[] | undefined;
  /** The cluster has granted a lock or served sessions. */
  readonly hasServed?: boolean | undefined;
  /** The log was restored or recovered, and this node has yet to ask its `join` addresses whether another cluster is running. */
  readonly isRestored?: boolean | undefined;
  /** For a voter: the gossip addresses of the other voters. */
  readonly addresses?: Readonly<Record<string, string>> | undefined;
}

/** The settings of a node, as far as bootstrap depends on them. */
export interface BootstrapSettings {
  /** `voters` is a list. */
  readonly hasVoterList: boolean;
  /** False with `bootstrap: 'never'` and with a list of voters. */
  readonly mayPropose: boolean;
  /** `voters.expect` if that many nodes must have met before one proposes; otherwise 0. */
  readonly expect: number;
  /** The data outlasts the process. */
  readonly isStored: boolean;
}

export interface Situation {
  readonly nodeId: string;
  readonly settings: BootstrapSettings;
  /** Null on a gateway. */
  readonly log: LocalLog | null;
  readonly claim: LogClaim;
  readonly peers: readonly Peer[];
  readonly stored: BootstrapState;
  /** This node has a list of voters, and has yet to rule out an existing cluster. */
  readonly isDiscovering: boolean;
  /** The first round of `join` addresses is over. */
  readonly hasAskedSeeds: boolean;
  /** Nodes that may know of a cluster that gossip does not show, and have not been asked yet. */
  readonly unasked: readonly string[];
  /** No `join` address belongs to another running node, and this node has never joined a cluster. */
  readonly isAlone: boolean;
  /** The holders that another node waits for, according to its last report. */
  readonly awaitedElsewhere: readonly string[];
  /** The node has contacted others while it knew none. */
  readonly hasJoined: boolean;
  /** A join is in progress. */
  readonly isJoining: boolean;
}

/** The input of `manager.bootstrap`. Its size does not grow with a running cluster. */
export interface Survey {
  readonly log: 'none' | 'opening' | 'unconfirmed' | 'provisional' | 'kept';
  readonly isFenced: boolean;
  /** A join or the first write depends on the comparison with the rivals. */
  readonly isUrgent: boolean;
  readonly hasAskedSeeds: boolean;
  /** The first write must wait for more voters. */
  readonly isUndersized: boolean;
  /** For a node without a log: the nodes that hold, or may hold, the cluster's log. */
  readonly holders: readonly string[];
  /** For a node with a log: the peers whose logs must be compared with it. */
  readonly rivals: readonly string[];
  /** The peers that must promise before this node bootstraps; null if it must not propose. */
  readonly participants: readonly string[] | null;
  /** Only for a restored sole voter that has not served yet: whether the `join` addresses have shown which clusters are running. */
  readonly knowsClusters?: boolean;
}

/** Limits the requests in flight when many nodes with provisional logs meet at once. */
const rivalsMax = 8;

const idsOf = (peers: readonly Peer[]): readonly string[] => peers.map(({ id }) => id).toSorted();

/** Whether the log can be deleted without losing a write, a vote or an acknowledgement. */
export const isDiscardable = ({ isBlank, isReplica, content, voters, learners }: LocalLog): boolean =>
  content === 'none' && (isBlank || (!isReplica && voters.length + learners.length === 1));

/**
 * A dead node still counts: it may only be paused or partitioned, and its provisional log may have taken a write since its last gossip.
 * Only a node that has left without data on disk is certainly gone.
 */
export function holdsLog({ state, claim }: Peer): boolean {
  if (claim === null) return false;
  if (claim.type === 'fenced') return true;
  if (claim.type === 'kept') return state !== 'left' || claim.isStored;
  return (claim.type === 'empty' || claim.type === 'opening') && state !== 'left';
}

export const peerOf = ({ peers }: Situation, nodeId: string): Peer | undefined =>
  peers.find(({ id }) => id === nodeId);

export const isAlive = (peers: readonly Peer[], nodeId: string): boolean =>
  peers.some(({ id, state }) => id === nodeId && state === 'alive');

export const isLiveHolder = (peer: Peer): boolean => peer.state === 'alive' && holdsLog(peer);

/** The remembered holders that cannot be asked now. */
export function missingHolders({ stored, peers }: Pick<Situation, 'stored' | 'peers'>): readonly string[] {
  return stored.holders.filter((id) => {
    const peer = peers.find((one) => one.id === id);
    return peer === undefined || peer.state === 'dead' || (peer.state === 'left' && holdsLog(peer));
  });
}

/** The remembered voters that are down, or have returned without the cluster's log. */
function lostVoters({ stored, peers }: Pick<Situation, 'stored' | 'peers'>): readonly string[] {
  const isBack = (peer: Peer): boolean => isLiveHolder(peer) && peer.claim?.type !== 'empty';
  return (stored.voters ?? []).filter((id) => !peers.some((peer) => peer.id === id && isBack(peer)));
}

/** The holders, by gossip or by memory, that are down or have lost their log. Those of other clusters count only once this one's are down. */
export function awaitedHolders(situation: Pick<Situation, 'stored' | 'peers'>): readonly string[] {
  const { peers, stored } = situation;
  const ours = peers.find((peer) => stored.voters?.includes(peer.id) === true && isLiveHolder(peer))?.claim;
  const isOurs = ({ claim }: Peer): boolean => !ours || claim === null || !isForeign(ours, claim);
  const down = peers.filter((peer) => peer.state !== 'alive' && holdsLog(peer) && isOurs(peer));
  return [...new Set([...idsOf(down), ...missingHolders(situation), ...lostVoters(situation)])];
}

/** Whether a node without a log knows, by gossip or by memory, of a cluster that has elected a leader. */
export const hasSeenLogId = ({ stored, peers }: Pick<Situation, 'stored' | 'peers'>): boolean =>
  stored.voters !== undefined || peers.some(({ claim }) => claim !== null && logIdOf(claim) !== null);

/** The voters to which a node without a log sends its requests. Of several working clusters, it stays with the one that it remembers. */
export function votersOf({ peers, stored }: Pick<Situation, 'stored' | 'peers'>): readonly string[] {
  const holders = peers
    .filter(holdsLog)
    .flatMap((peer) =>
      peer.claim !== null && peer.claim.type !== 'opening'
        ? [{ nodeId: peer.id, claim: peer.claim, isAlive: peer.state === 'alive' }]
        : [],
    );
  type Holder = (typeof holders)[number];
  const ofLog = ({ nodeId, claim }: Holder): readonly Holder[] =>
    holders.filter((other) =>
      claim.type === 'empty'
        ? other.nodeId === nodeId
        : other.claim.type !== 'empty' && logIdOf(other.claim) === logIdOf(claim),
    );
  const isFenced = (holder: Holder): boolean => ofLog(holder).some(({ claim }) => claim.type === 'fenced');
  const isRemembered = ({ nodeId }: Holder): boolean => stored.voters?.includes(nodeId) === true;
  const [first] = holders.toSorted(
    (a, b) =>
      Number(b.isAlive) - Number(a.isAlive) ||
      Number(yieldsTo(a, b)) - Number(yieldsTo(b, a)) ||
      Number(isFenced(a)) - Number(isFenced(b)) ||
      Number(isRestoreOf(a.claim, b.claim)) - Number(isRestoreOf(b.claim, a.claim)) ||
      Number(isRemembered(b)) - Number(isRemembered(a)) ||
      ofLog(b).length - ofLog(a).length ||
      (a.nodeId < b.nodeId ? -1 : 1),
  );
  return first === undefined ? [] : ofLog(first).map(({ nodeId }) => nodeId);
}

/** The live peers that are voters of a different cluster. */
export const foreignPeers = (claim: LogClaim, peers: readonly Peer[]): readonly Peer[] =>
  peers.filter((peer) => peer.state === 'alive' && peer.claim !== null && isForeign(claim, peer.claim));

/** The peers that are fenced, or are voters of a different cluster. Each has its claim appended, so that a change of that shows. */
export const signsOfSplitBrain = ({ log, peers }: Situation): readonly string[] =>
  peers.flatMap(({ claim, id }) => {
    const theirs = claim && logIdOf(claim);
    const isSign = claim?.type === 'fenced' || (theirs !== null && log?.id != null && theirs !== log.id);
    return isSign ? `${id} ${claim?.type} ${theirs}` : [];
  });

/** Whether gossip shows the node as a voter of another cluster than the one that this node belongs to. */
export function isForeignNode(situation: Situation, nodeId: string): boolean {
  const { claim, peers, stored } = situation;
  const claimOf = (id: string | undefined): LogClaim => peers.find((peer) => peer.id === id)?.claim ?? claim;
  const ours = logIdOf(claim) === null ? claimOf(votersOf(situation)[0]) : claim;
  return stored.fencedBy.includes(nodeId) || isForeign(ours, claimOf(nodeId));
}

/** Whether this node is not a member, and still has the log of another cluster than the one that it follows, as after a recovery. */
export function hasForeignLog(situation: Situation): boolean {
  const { log, peers } = situation;
  if (log?.standing !== 'none' || log.id === null) return false;
  const voters = votersOf(situation);
  return foreignPeers({ type: 'kept', log: log.id, isStored: true }, peers).some(({ id }) =>
    voters.includes(id),
  );
}

/**
 * Whether this node is a learner with data whose voters all run a different cluster, as after the only voter has lost its disk. It announces no
 * log, so they do not fence themselves, although it may have the last replica.
 */
export function isOrphaned({ log, peers }: Situation): boolean {
  if (log?.standing !== 'learner' || log.id === null || (log.usage ?? log.content) !== 'some') return false;
  const foreign = foreignPeers({ type: 'kept', log: log.id, isStored: true }, peers);
  return log.voters.every((voter) => foreign.some(({ id }) => id === voter));
}

/** Two logs can be told apart only after their first elections. The initial voters share one log, whatever its ID is. */
export function knowsLogIds({ claim, peers }: Situation, initialVoters: readonly string[]): boolean {
  const others = peers.flatMap((peer) =>
    peer.state === 'alive' && !initialVoters.includes(peer.id) ? (peer.claim ?? []) : [],
  );
  const isKnown = (one: LogClaim): boolean =>
    one.type !== 'opening' && (one.type !== 'kept' || one.log !== null);
  return others.length === 0 || [claim, ...others].every(isKnown);
}

/**
 * The voters of a second cluster that make a join fail. A stray node in the gossip pool does not keep a member of the larger cluster from
 * rejoining.
 */
export function secondCluster({ claim, peers }: Situation, isFenced: boolean): readonly string[] {
  const foreign = foreignPeers(claim, peers).map(({ id }) => id);
  const fellows = peers.filter(
    (peer) => peer.state === 'alive' && peer.claim !== null && logIdOf(peer.claim) === logIdOf(claim),
  );
  return isFenced || fellows.length < foreign.length ? foreign : [];
}

/**
 * What it takes to remove a node. Forgetting it needs no leader, and is enough for a voter of a different cluster that has stopped, and for
 * a holder that nodes without a log wait for.
 */
export function removalOf(
  situation: Situation,
  nodeId: string,
): 'forget' | 'forgetIfStopped' | 'reconfigure' {
  const { awaitedElsewhere, peers, stored } = situation;
  const { standing = 'none', voters = [], learners = [] } = situation.log ?? {};
  if (standing !== 'none' && isForeignNode(situation, nodeId) && ![...voters, ...learners].includes(nodeId))
    return 'forgetIfStopped';
  const { holders, log } = surveyOf(situation);
  const isAwaited = [...holders, ...awaitedElsewhere].includes(nodeId);
  // A listed voter announces a log also when it is empty. That of the remembered cluster has an ID.
  const hasData = (peer: Peer): boolean =>
    isLiveHolder(peer) &&
    (stored.voters === undefined ||
      peer.claim?.type === 'empty' ||
      (peer.claim !== null && logIdOf(peer.claim) !== null));
  const isLostHolder = isAwaited && (log === 'unconfirmed' || (log === 'none' && !peers.some(hasData)));
  const isStoppedWinner = stored.fencedBy.includes(nodeId) && !isAlive(peers, nodeId);
  return isLostHolder || isStoppedWinner ? 'forget' : 'reconfigure';
}

/** The live nodes without a log that may propose, among those with the highest `expect`. This node is included. */
export function proposers({ nodeId, claim, settings, peers }: Situation): {
  readonly expect: number;
  readonly nodes: readonly string[];
} {
  const self: Peer = { id: nodeId, state: 'alive', claim, expect: settings.expect, incarnation: 0 };
  const waiting = [self, ...peers].filter((peer) => peer.state === 'alive' && peer.claim?.type === 'waiting');
  const expect = waiting.reduce((most, peer) => Math.max(most, peer.expect), 0);
  return { expect, nodes: idsOf(waiting.filter((peer) => peer.expect === expect)) };
}

/** A fenced log matters only while there is no other. */
function holdersAmong(peers: readonly Peer[]): readonly Peer[] {
  const holders = peers.filter(holdsLog);
  const working = holders.filter(({ claim }) => claim?.type !== 'fenced');
  return working.length > 0 ? working : holders;
}

export function surveyOf(situation: Situation): Survey {
  const { log: local, peers, settings, stored, hasAskedSeeds } = situation;
  const log = kindOf(situation);
  const holders =
    log === 'none'
      ? [
          ...new Set([
            ...idsOf(holdersAmong(peers)).slice(0, 64),
            ...missingHolders(situation),
            ...lostVoters(situation),
          ]),
        ]
      : [];
  return {
    log,
    isFenced: stored.fencedBy.length > 0,
    isUrgent: situation.isJoining || (local !== null && (isDiscardable(local) || local.usage === 'none')),
    hasAskedSeeds,
    isUndersized: local?.content === 'none' && log === 'kept' && local.fewestVoters < settings.expect,
    holders,
    rivals: [...new Set(rivalsOf(log, situation))].slice(0, rivalsMax),
    participants: log === 'none' && holders.length === 0 ? participantsOf(situation) : null,
    ...(stored.isRestored === true &&
      local !== null &&
      isSoleVoter(local) && { knowsClusters: knowsClusters(situation) }),
  };
}

export const storedIdOf = (log: LocalLog | null): string | null => log?.id ?? log?.uncommittedId ?? null;

export const isSoleVoter = ({ standing, voters }: Pick<LocalLog, 'standing' | 'voters'>): boolean =>
  standing === 'voter' && voters.length === 1;

/** A round in which no node has responded shows nothing. */
const knowsClusters = (situation: Situation): boolean =>
  situation.hasAskedSeeds &&
  (situation.isAlone || situation.peers.some(({ state }) => state === 'alive')) &&
  knowsLogIds(situation, []);

export function kindOf({ log, claim, isDiscovering }: Situation): Survey['log'] {
  if (log === null || log.standing === 'none') return 'none';
  if (isDiscovering && isDiscardable(log)) return 'unconfirmed';
  if (claim.type === 'opening') return 'opening';
  return claim.type === 'empty' ? 'provisional' : 'kept';
}

function rivalsOf(kind: Survey['log'], situation: Situation): readonly string[] {
  const { nodeId, log, claim, peers, stored, unasked } = situation;
  const isUnknown = (peer: Peer): boolean => peer.state === 'alive' && peer.claim === null;
  switch (kind) {
    case 'none':
    case 'opening':
      return [];
    case 'unconfirmed': {
      // The other initial voters have no log ID before their first election.
      const isCluster = (peer: Peer): boolean =>
        log?.voters.length === 1
          ? isUnknown(peer) || (holdsLog(peer) && peer.claim?.type === 'kept')
          : peer.state === 'alive' && peer.claim?.type === 'kept' && logIdOf(peer.claim) !== null;
      return [...idsOf(peers.filter(isCluster)), ...unasked];
    }
    case 'provisional': {
      const isAhead = (peer: Peer): boolean =>
        holdsLog(peer) &&
        peer.claim !== null &&
        (yieldsTo({ nodeId, claim }, { nodeId: peer.id, claim: peer.claim }) || isLost(claim, peer));
      const isContender = (peer: Peer): boolean => isUnknown(peer) || isLiveHolder(peer);
      return [...idsOf(peers.filter(isAhead)), ...idsOf(peers.filter(isContender)), ...unasked];
    }
    case 'kept': {
      const working = foreignPeers(claim, peers).filter((peer) => peer.claim?.type === 'kept');
      const fencing = peers.filter(({ id, state }) => state === 'alive' && stored.fencedBy.includes(id));
      // Raft reports a removal only in response to a vote request. A learner or a failed log sends none, and the voters that this node
      // knows may all have been replaced.
      const logId = storedIdOf(log);
      const isSuccessor = ({ id, state, claim: theirs }: Peer): boolean =>
        state === 'alive' &&
        theirs?.type === 'kept' &&
        theirs.log === logId &&
        (log?.hasFailed === true || log?.standing === 'learner' || !log?.voters.includes(id));
      const successors = log?.hasLeader === false && logId !== null ? peers.filter(isSuccessor) : [];
      return idsOf([...working, ...fencing, ...successors]);
    }
  }
}

/** A node that joins a cluster whose only voter is unreachable must not replace that voter's log with its own. */
export const isLost = (ours: LogClaim, { state, claim }: Peer): boolean =>
  ours.type === 'empty' && ours.hasJoined && state === 'dead' && claim?.type === 'empty';

function participantsOf(situation: Situation): readonly string[] | null {
  const { nodeId, peers, isAlone } = situation;
  const { expect, nodes } = proposers(situation);
  const alive = peers.filter(({ state }) => state === 'alive');
  const dead = peers.filter(({ state }) => state === 'dead');
  const mayPropose =
    nodes[0] === nodeId &&
    nodes.length >= expect &&
    (peers.length > 0 || isAlone) &&
    alive.every(({ claim }) => claim !== null) &&
    // A majority of all known nodes, so that the two sides of a partition have a participant in common.
    alive.length + 1 > dead.length;
  return mayPropose ? idsOf(alive) : null;
}
