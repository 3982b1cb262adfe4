/**
 * The standard terms for those names of our machines that do not use one. Released names stay in code and traces, so they are
 * translated when they are shown. Give a new state, event, guard, action or delay its standard name in the machine instead.
 */

export interface MachineTerms {
  /** The core that runs the machine, without a `:group` suffix. A machine with the same ID in another core is a user's. */
  readonly core: string;
  /** The displayed machine ID. */
  readonly id?: string;
  /** The instance name, or its part before a colon, if it repeats the released ID. */
  readonly instance?: string;
  /** The terms for states, events, guards, actions and delays. Each differs from all other names of its machine. */
  readonly names: Readonly<Record<string, string>>;
}

/** By released machine ID. */
export const standardTerms: Readonly<Record<string, MachineTerms>> = {
  'balancer.endpoint': {
    core: 'balancer',
    names: {
      ERRORS_REPEATED: 'CONSECUTIVE_ERRORS',
      restCanCarryTheLoad: 'ejectionIsAllowed',
      reportRefusal: 'reportEjectionRefused',
      welcomeBack: 'returnToService',
    },
  },
  failover: {
    core: 'steward',
    id: 'leases.failover',
    names: {
      load: 'rebalancing',
      EVEN: 'BALANCED',
      headStart: 'exclusivePeriod',
      participantsAway: 'participantTimeout',
    },
  },
  office: {
    core: 'steward',
    id: 'leases.election',
    instance: 'office',
    names: {
      out: 'standby',
      learning: 'loading',
      LEARNED: 'LOADED',
      learn: 'loadLeases',
      leave: 'resign',
    },
  },
  suspicion: {
    core: 'steward',
    id: 'leases.suspicion',
    names: {
      standing: 'live',
      ending: 'expiring',
      OUTLASTED: 'TTL_EXPIRED',
      endLife: 'expireLease',
    },
  },
  'raft.role': {
    core: 'raft',
    names: {
      resting: 'quiescent',
      REST_BEGAN: 'QUIESCED',
      REST_ENDED: 'UNQUIESCED',
      TRANSFER_ASKED: 'TRANSFER_LEADER',
      asksBeforeStanding: 'preVoteEnabled',
      quorumIsInContact: 'quorumIsActive',
      follow: 'becomeFollower',
      learn: 'becomeLearner',
      takeLead: 'becomeLeader',
      layDownLead: 'stepDown',
      askForPreVotes: 'requestPreVotes',
      callElection: 'startElection',
      drawElectionTimeout: 'randomizeElectionTimeout',
      waitForTheRest: 'awaitRemainingTimeout',
      waitForItsTurn: 'staggerElection',
      countContacts: 'checkQuorum',
      giveUpTransfer: 'abortTransfer',
    },
  },
  'raft.sending': {
    core: 'raft',
    id: 'raft.snapshotTransfer',
    instance: 'sending',
    names: {
      lacking: 'awaitingSnapshot',
      awaitingAnswer: 'awaitingAck',
      pausing: 'throttled',
      SNAPSHOT_THERE: 'SNAPSHOT_AVAILABLE',
      MOVED: 'CHUNK_ACKED',
      MISSED: 'CHUNK_LOST',
      ALL_THERE: 'ALL_CHUNKS_ACKED',
      OUTGROWN: 'SNAPSHOT_OBSOLETE',
      wantSnapshot: 'requestSnapshot',
      readPiece: 'readChunk',
      noteHowLongItTook: 'recordRoundTrip',
      giveUpSnapshot: 'discardSnapshot',
      answer: 'ackTimeout',
    },
  },
  'raft.snapshot': {
    core: 'raft',
    names: {
      beginningLog: 'resettingLog',
      IMAGE_TAKEN: 'SNAPSHOT_TAKEN',
      PIECE_WRITTEN: 'CHUNK_WRITTEN',
      LOG_BEGUN: 'LOG_RESET',
      OVERTAKEN: 'ALREADY_APPLIED',
      takeImage: 'takeSnapshot',
      beginLog: 'resetLog',
      silence: 'chunkTimeout',
    },
  },
  'swim.agent': {
    core: 'swim',
    names: {
      QUOTED: 'OWN_ALIVE_HEARD',
      LEAVE_SPREAD: 'LEAVE_GOSSIPED',
      quoteIsNotOurs: 'aliveClaimConflicts',
      nobodyToTell: 'hasNoPeers',
    },
  },
  'swim.check': {
    core: 'swim',
    names: {
      asking: 'pinging',
      there: 'reachable',
      silent: 'unreachable',
      ANSWERED: 'ACK_RECEIVED',
      UNANSWERED: 'PING_TIMEOUT',
      mayAskAgain: 'mayRetry',
      ask: 'sendPing',
      giveUp: 'reportUnreachable',
    },
  },
  'swim.conflict': {
    core: 'serf',
    names: { RIVAL_ANSWERED: 'CONFLICT_DETECTED', askPool: 'queryMembers', giveUpName: 'shutDown' },
  },
  'swim.member': {
    core: 'swim',
    names: {
      OLD_PLACE_SILENT: 'OLD_ADDRESS_TIMEOUT',
      OLD_PLACE_ANSWERED: 'OLD_ADDRESS_ACKED',
      placeIsProved: 'addressIsVerified',
      askOldPlace: 'pingOldAddress',
    },
  },
  'swim.metadata': {
    core: 'metadata',
    names: {
      silent: 'idle',
      ACQUAINTED: 'PEER_JOINED',
      NEWS: 'UPDATE_QUEUED',
      NEWS_SPREAD: 'UPDATES_GOSSIPED',
      offerNews: 'gossipUpdates',
    },
  },
  'swim.probe': {
    core: 'swim',
    names: {
      NOBODY_TO_PROBE: 'NO_TARGET',
      STREAM_ANSWERED: 'TCP_ACK_RECEIVED',
      hasAnsweredOverStream: 'ackedOverTcp',
      askOthers: 'sendPingReq',
      reportAnswer: 'reportAck',
      noteStream: 'recordTcpAck',
      reportOnlyStream: 'reportTcpOnly',
      waitForRest: 'awaitEndOfPeriod',
    },
  },
  'swim.query': {
    core: 'serf',
    names: {
      ASKED: 'SENT',
      ANSWERED: 'RESPONSE_RECEIVED',
      answerIsNew: 'responseIsNew',
      deliverAnswer: 'deliverResponse',
    },
  },
  'swim.rejoin': {
    core: 'swim',
    names: {
      deserted: 'isolated',
      REMEMBERED: 'MEMBERS_RESTORED',
      DESERTED: 'ISOLATED',
      GIVEN_UP: 'CANCELLED',
      contactSome: 'contactKnownMembers',
      waitLonger: 'increaseBackoff',
      growingWait: 'backoff',
    },
  },
  'transport.breaker': {
    core: 'transport',
    names: {
      ASKED: 'REQUESTED',
      anotherTryMayHelp: 'mayRetry',
      somebodyHasAsked: 'wasRequested',
      noteAsked: 'recordRequest',
      forgetAsked: 'clearRequest',
      forgetFailures: 'resetFailures',
      giveUp: 'failPendingCalls',
    },
  },
  'transport.connection': {
    core: 'transport',
    names: {
      greeting: 'awaitingHelloAck',
      BROKEN: 'PROTOCOL_ERROR',
      QUIET: 'KEEPALIVE_DUE',
      HEARD: 'DATA_RECEIVED',
      UNUSED: 'IDLE_TIMEOUT',
      blame: 'recordCloseReason',
    },
  },
  'transport.stream': {
    core: 'transport',
    names: {
      endedHere: 'halfClosedLocal',
      endedThere: 'halfClosedRemote',
      tellEnd: 'notifyEnd',
      tellReset: 'notifyReset',
    },
  },
};
