/** Names a received message by what it was, where its type alone is ambiguous. */
import type { TraceStep } from '@cluster/core';

type Fields = Readonly<Record<string, unknown>>;

/** The messages of a SWIM packet; none for any other input. */
export function packetOf(input: TraceStep['input']): readonly Fields[] {
  const { messages } = input as Fields;
  return input.type === 'PACKET' && Array.isArray(messages) ? (messages as readonly Fields[]) : [];
}

/** For example `preVoteRequest`, `heartbeat` or `ack`; undefined if the input has no message. */
export function messageKindOf(input: TraceStep['input']): string | undefined {
  const { message, rejected } = input as Fields;
  // The other messages of a packet are piggybacked gossip.
  const [first] = packetOf(input);
  const { type, pre, entries } = (first ?? message ?? {}) as Fields;
  if (typeof type !== 'string') return Array.isArray(rejected) ? 'rejectedPacket' : undefined;
  if (pre === true) return type.replace(/^vote/, 'preVote');
  return type === 'append' && Array.isArray(entries) && entries.length === 0 ? 'heartbeat' : type;
}
