/**
 * The messages of an event channel; see `calls/event-channels.ts`.
 *
 * A request: the mark (1 byte), the operation (1), the channel ID (8), and then for each session request its ticket (8), its timeout
 * (4), and its length (4) and bytes. A response: 1 if the channel is open, otherwise 0 (1 byte), and then for each session response
 * its ticket (8), length (4) and bytes.
 */

/** The first byte of a request, which no session request has as its flags. */
export const eventChannelMark = 0x42;

export const channelOperations = { poll: 0, open: 1, close: 2 } as const;

/** A message ends after the first item that exceeds this size. */
export const channelMessageBytes = 1024 * 1024;
/** How long the owner holds a poll without responses. */
export const channelHoldMs = 20_000;

export const isEventChannel = (bytes: Uint8Array): boolean => bytes[0] === eventChannelMark;
