/**
 * A short way for `Custom` messages, which are most of what an application sends. It takes those with an ASCII topic and a small body. Their
 * bytes are the same as by the long way: the number of the structure, then kind, topic and body as msgpack.
 */
import type { ClusterMessageInput, MessageOf } from './messages.ts';

const topicLengthMax = 255;
/** Larger messages take long to copy, whatever is done besides. */
const bodyBytesMax = 1024;
const signs = { structure: 0x40, shortText: 0xa0, text8: 0xd9, bin8: 0xc4, bin16: 0xc5 } as const;
const noBody = new Uint8Array(0);
const decoder = new TextDecoder();

export class CustomCodec {
  /** What every message begins with. */
  readonly #head: readonly number[];
  readonly #block = new Uint8Array(2 * bodyBytesMax);
  #last = this.#block;
  /** Topics that came in lately, by their hash. To compare a text costs less than to make it. */
  readonly #topics = Array.from({ length: 256 }, () => '');

  constructor(structure: number) {
    const kind = new TextEncoder().encode('Custom');
    this.#head = [signs.structure + structure, signs.shortText + kind.length, ...kind];
  }

  /**
   * The bytes are valid until the next message is encoded. Null: the message has to take the long way, which also says what is wrong with it.
   * @param headBytes so many bytes before the message are for the caller to fill.
   */
  encode(message: Extract<ClusterMessageInput, { kind: 'Custom' }>, headBytes: number): Uint8Array | null {
    const { topic, body = noBody } = message;
    if (typeof topic !== 'string' || topic === '' || topic.length > topicLengthMax) return null;
    if (!(body instanceof Uint8Array) || body.length > bodyBytesMax) return null;
    for (const field in message) if (field !== 'kind' && field !== 'topic' && field !== 'body') return null;
    const block = this.#block;
    const head = this.#head;
    let at = headBytes;
    for (let i = 0; i < head.length; i++) block[at++] = head[i] as number;
    if (topic.length >= 32) block[at++] = signs.text8;
    block[at++] = topic.length < 32 ? signs.shortText + topic.length : topic.length;
    for (let i = 0; i < topic.length; i++) {
      const code = topic.charCodeAt(i);
      if (code >= 0x80) return null;
      block[at++] = code;
    }
    const { length } = body;
    block[at++] = length < 256 ? signs.bin8 : signs.bin16;
    if (length >= 256) block[at++] = length >>> 8;
    block[at++] = length;
    block.set(body, at);
    if (this.#last.length !== at + length) this.#last = block.subarray(0, at + length);
    return this.#last;
  }

  /** Null: the bytes have to take the long way. @param start where the message begins. */
  decode(bytes: Uint8Array, start: number): MessageOf<'Custom'> | null {
    const head = this.#head;
    let at = start;
    for (let i = 0; i < head.length; i++) if (bytes[at++] !== head[i]) return null;
    const sign = bytes[at++] ?? 0;
    if (sign !== signs.text8 && (sign & ~31) !== signs.shortText) return null;
    const length = sign === signs.text8 ? (bytes[at++] ?? 0) : sign & 31;
    const from = bodyAt(bytes, at + length);
    if (from === null || length === 0) return null;
    const topic = this.#topicIn(bytes, at, length);
    // The `slice` of a Buffer would be no copy.
    if (topic === null || bytes.constructor !== Uint8Array) return null;
    return { kind: 'Custom', topic, body: bytes.slice(from) };
  }

  /** Null: it is not ASCII. */
  #topicIn(bytes: Uint8Array, from: number, length: number): string | null {
    let hash = 0;
    for (let at = from; at < from + length; at++) {
      const code = bytes[at] as number;
      if (code >= 0x80) return null;
      hash = Math.imul(hash ^ code, 0x9e3779b1);
    }
    const known = this.#topics[hash >>> 24] as string;
    let same = 0;
    if (known.length === length)
      while (same < length && known.charCodeAt(same) === bytes[from + same]) same++;
    if (same === length) return known;
    return (this.#topics[hash >>> 24] = decoder.decode(bytes.subarray(from, from + length)));
  }
}

/** Where the body begins, if its header is at `at` and nothing follows it; else null. */
function bodyAt(bytes: Uint8Array, at: number): number | null {
  const isShort = bytes[at] === signs.bin8;
  if (!isShort && bytes[at] !== signs.bin16) return null;
  const from = at + (isShort ? 2 : 3);
  const length = isShort ? bytes[at + 1] : ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
  return from + (length as number) === bytes.length ? from : null;
}
