/**
 * A short way for `Custom` messages, which are most of what an application sends. All bytes before the body are the same for each message of a topic. So
 * `MessageCodec` encodes and checks them once for a topic. After that, they are only copied and compared.
 */
import type { ClusterMessageInput, MessageOf } from './messages.ts';

interface Head {
  readonly topic: string;
  readonly bytes: Uint8Array;
}

const topicsMax = 64;
/** Larger messages take long to copy, whatever is done besides. */
const bodyBytesMax = 1024;
/** Where the length of the topic is: behind the number of the structure and the kind. */
const lengthAt = 8;
const bin8 = 0xc4;
const bin16 = 0xc5;

export class CustomCodec {
  readonly #heads = new Map<string, Uint8Array>();
  /** What has come in, by length and last letter of the topic. */
  readonly #known: (Head | undefined)[] = Array.from({ length: topicsMax });
  readonly #block = new Uint8Array(2 * bodyBytesMax);
  #last = this.#block;

  /**
   * The bytes are valid until the next message is encoded. Null: the topic is new, or the message is large or has to be checked.
   * @param headBytes so many bytes before the message are for the caller to fill.
   */
  encode(message: Extract<ClusterMessageInput, { kind: 'Custom' }>, headBytes: number): Uint8Array | null {
    const { topic, body } = message;
    const head = this.#heads.get(topic);
    if (head === undefined || !(body instanceof Uint8Array) || body.length > bodyBytesMax) return null;
    for (const field in message) if (field !== 'kind' && field !== 'topic' && field !== 'body') return null;
    const { length } = body;
    const block = this.#block;
    let at = headBytes + head.length;
    block.set(head, headBytes);
    if (length < 256) block[at++] = bin8;
    else {
      block[at++] = bin16;
      block[at++] = length >>> 8;
    }
    block[at++] = length;
    block.set(body, at);
    if (this.#last.length !== at + length) this.#last = block.subarray(0, at + length);
    return this.#last;
  }

  /** Null: it has to be decoded and checked. @param start where the message begins. */
  decode(bytes: Uint8Array, start: number): MessageOf<'Custom'> | null {
    const head = this.#known[slotOf(bytes, start)];
    if (head === undefined) return null;
    const { length } = head.bytes;
    for (let at = 0; at < length; at++) if (bytes[start + at] !== head.bytes[at]) return null;
    const from = bodyAt(bytes, start + length);
    return from === null ? null : { kind: 'Custom', topic: head.topic, body: bytes.slice(from) };
  }

  /** Remembers the head of a message that has been encoded or decoded. */
  learn(bytes: Uint8Array, { topic, body }: MessageOf<'Custom'>, isReceived: boolean): void {
    const headerBytes = body.length < 256 ? 2 : 3;
    const length = bytes.length - body.length - headerBytes;
    if (body.length > bodyBytesMax || length > lengthAt + 32 || bodyAt(bytes, length) === null) return;
    const head = bytes.slice(0, length);
    if (isReceived) this.#known[slotOf(bytes, 0)] = { topic, bytes: head };
    else if (this.#heads.size < topicsMax) this.#heads.set(topic, head);
  }
}

/** Where the body begins, if its header is at `at` and nothing follows it; else null. */
function bodyAt(bytes: Uint8Array, at: number): number | null {
  const isShort = bytes[at] === bin8;
  if (!isShort && bytes[at] !== bin16) return null;
  const from = at + (isShort ? 2 : 3);
  const length = isShort ? bytes[at + 1] : ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
  return from + (length as number) === bytes.length ? from : null;
}

const slotOf = (bytes: Uint8Array, start: number): number => {
  const length = (bytes[start + lengthAt] as number) & 31;
  return (length * 7 + (bytes[start + lengthAt + length] as number)) % topicsMax;
};
