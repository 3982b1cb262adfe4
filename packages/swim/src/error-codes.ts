import { ClusterError as AnyClusterError, type ClusterErrorClass, type CoreErrorCode } from '@cluster/core';

/** This package's error codes and their meanings. */
export const swimErrors = {
  SWIM_ABORTED: 'The call was aborted by its signal.',
  SWIM_ADDRESS_NOT_ALLOWED: 'The address is outside `allowedNetworks`.',
  SWIM_ARGUMENT_INVALID: 'An argument is invalid. Nothing has changed.',
  SWIM_BUG: 'Membership stopped because of an internal error.',
  SWIM_CIPHER_MISSING: '`gossipKeys` is set, but the cipher port is missing.',
  SWIM_CONFIG_INVALID: 'A setting is invalid.',
  SWIM_DATACENTER_CONFIG_INVALID: 'A datacenter setting is invalid.',
  SWIM_DELEGATE_MISSING: '`broadcast` and `sendTo` need a delegate.',
  SWIM_EVENTS_BUSY: 'The queue of outgoing user events is full.',
  SWIM_EVENTS_UNSENT: '`leave()` could not send the queued user events in time, so the member has not left.',
  SWIM_EVENT_TOO_LARGE: 'The event exceeds `serf.eventBytesMax`.',
  SWIM_FILE_DAMAGED: 'A file in the data directory is corrupt.',
  SWIM_INCARNATION_DAMAGED: 'The incarnation file is corrupt.',
  SWIM_JOIN_ABORTED: 'The join was aborted. Members discovered so far are kept.',
  SWIM_JOIN_BUSY: 'A join is already in progress.',
  SWIM_JOIN_FAILED: 'No seed could be joined.',
  SWIM_KEYS_NOT_STORED: 'The gossip key was changed, but could not be persisted.',
  SWIM_KEY_INVALID: 'The string is not a valid gossip key.',
  SWIM_KEY_MISMATCH: 'The seeds use a different gossip key.',
  SWIM_KEY_REFUSED: 'The gossip key was not changed.',
  SWIM_LABEL_MISMATCH: 'The seed belongs to a different cluster.',
  SWIM_LEASE_UNREADABLE: 'The coordinator returned a malformed lease response.',
  SWIM_LEAVE_ABORTED: 'The wait for the leave was aborted. The leave continues.',
  SWIM_LEFT: 'This member has left the pool.',
  SWIM_MEMBER_UNKNOWN: 'There is no member of that name.',
  SWIM_MERGE_VETOED: 'The application refused to merge with the seed.',
  SWIM_MESSAGE_TOO_LARGE: 'The message exceeds the size limit.',
  SWIM_METADATA_OFF: 'Metadata is disabled on this member.',
  SWIM_METADATA_TOO_LARGE: 'The metadata of this member would be too large.',
  SWIM_NAME_LOST: 'Another process has taken the name of this member.',
  SWIM_NOT_RUNNING: 'This member was not started.',
  SWIM_NO_QUORUM: 'This node does not hold quorum.',
  SWIM_PEER_REFUSED: 'The seed refused this member.',
  SWIM_PORT_FAILED: 'A store, resolver or coordinator of the application threw.',
  SWIM_PORT_IN_USE: 'Another program uses the gossip port.',
  SWIM_QUERIES_BUSY: 'Too many queries are open.',
  SWIM_QUERY_FILTER_INVALID: 'The tag filter of the query is invalid.',
  SWIM_QUERY_TOO_LARGE: 'The query exceeds `serf.queryBytesMax`.',
  SWIM_QUORUM_CONFIG_INVALID: 'A quorum setting is invalid.',
  SWIM_QUORUM_PORT_MISSING: 'The strategy needs a port that was not given.',
  SWIM_ROSTER_CHANGE_INVALID: 'The roster cannot be changed in this way.',
  SWIM_SEEDS_INVALID: 'No seed was given, or too many.',
  SWIM_SEED_INVALID: 'The string is not a valid address.',
  SWIM_SERF_OFF: 'Events and queries are disabled on this member.',
  SWIM_STOPPED: 'This member was stopped during the call.',
  SWIM_STREAMS_BUSY: 'The seed has too many streams open.',
  SWIM_STREAM_CLOSED: 'The seed closed the stream without a response.',
  SWIM_STREAM_TIMEOUT: 'The seed did not respond in time.',
  SWIM_STREAM_UNREADABLE: 'The seed sent a malformed response.',
  SWIM_TAGS_TOO_LARGE: 'The encoded tags exceed 512 bytes.',
  SWIM_TAG_RESERVED: 'The tag name is reserved.',
  SWIM_VERSION_MISMATCH: 'The seed has incompatible protocol versions.',
} as const;

/** A code of swimErrors. */
export type SwimErrorCode = keyof typeof swimErrors;

/** The shared error class, typed with this package's codes, so that a misspelt code does not compile. */
export const ClusterError: ClusterErrorClass<SwimErrorCode | CoreErrorCode> = AnyClusterError;
/** An error with one of this package's codes, or a disk or network code. */
export type ClusterError = AnyClusterError<SwimErrorCode | CoreErrorCode>;
