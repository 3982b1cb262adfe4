/** Encodes and decodes the two messages of quorum. All checks of a peer's bytes are here. */
import { encodeJson } from '@cluster/core';
import * as z from 'zod';

/** Longest list of names or lives: twice the largest roster, so that a change under way fits. */
const namesMax = 256;
const bytesMax = 65_536;
const name = z.string().min(1).max(128);
const boot = z.string().min(1).max(64);
const count = z.int().min(0);
const lives = z.array(z.string().max(200)).max(namesMax).readonly();

const askSchema = z.strictObject({
  type: z.literal('ask'),
  seq: count,
  epoch: count,
  boot,
  /** Lives that the requester's side has decided to go on without. */
  excluding: lives,
  /** Members that have answered the requester lately. */
  reach: z.array(name).max(namesMax).readonly(),
});

const answerSchema = z.strictObject({
  type: z.literal('answer'),
  seq: count,
  /** Boot id of the requester, so that another life of it does not use the answer. */
  to: boot,
  boot,
  epoch: count,
  refusal: z.enum(['fenced', 'epoch', 'silent']).nullable(),
  /** Lives to which the sender has granted nothing for so long that none of its earlier grants counts any more. */
  fencing: lives,
});

const schema = z.discriminatedUnion('type', [askSchema, answerSchema]);

export type Ask = z.output<typeof askSchema>;
export type Answer = z.output<typeof answerSchema>;
export type QuorumMessage = Ask | Answer;

const decoder = new TextDecoder('utf-8', { fatal: true });

export const encodeQuorumMessage = (message: QuorumMessage): Uint8Array => encodeJson(message);

/** Null when the bytes are no message. That is the peer's fault, and is counted. */
export function decodeQuorumMessage(bytes: Uint8Array): QuorumMessage | null {
  if (bytes.length > bytesMax) return null;
  try {
    const parsed = schema.safeParse(JSON.parse(decoder.decode(bytes)));
    return parsed.success ? parsed.data : null;
  } catch {
    return null;
  }
}
