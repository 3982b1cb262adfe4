/**
 * The steps of a busy replica as bytes, for the ring of a live node's trace. Such a step has several objects for each
 * of hundreds of proposals. If the ring kept those, they would grow old, and cost a quarter of the replica's time.
 * Entries and commands, which several steps share, are not copied.
 */
import type { PackedStep, TimerEffect, TimerInput } from '@cluster/core';
import { ByteReader, ByteWriter } from './bytes.ts';
import type { RaftEffect, RaftInput } from './core/inputs-and-effects.ts';
import type { Proposal, SessionKey } from './core/types.ts';

type Input = RaftInput | TimerInput;
type Effect = RaftEffect | TimerEffect;

/** With shorter lists than this, a step is kept as it is. */
const longList = 8;
/** Longer results are not copied. */
const copiedBytesMax = 64;
/** About what an object takes that is kept. */
const objectBytes = 64;

const tags = { kept: 0, proposals: 1, results: 2, applied: 3, answer: 4, copied: 5 } as const;
const none: readonly never[] = [];
const writer = new ByteWriter();

/** Null: the step is small. */
export function packStep(input: Input, effects: readonly Effect[]): PackedStep | null {
  const isLong = (part: Input | Effect): boolean => listIn(part).length >= longList;
  return effects.length >= longList || isLong(input) || effects.some(isLong)
    ? new Packed(input, effects)
    : null;
}

/** The list of proposals, reads, entries or results in an input or an effect. */
function listIn(part: Input | Effect): readonly object[] {
  if (part.type === 'PROPOSE') return part.proposals;
  if (part.type === 'READ') return part.reads;
  if (part.type === 'APPLIED') return part.results;
  if (part.type === 'persist' || part.type === 'apply' || part.type === 'START') return part.entries;
  if (part.type !== 'MESSAGE' && part.type !== 'send') return none;
  const { message } = part;
  if (message.type === 'proposedAll') return message.applied;
  return message.type === 'append' ? message.entries : message.type === 'propose' ? message.drafts : none;
}

/** The bytes of the commands or of the piece of a snapshot in an input or an effect. */
function bytesIn(part: Input | Effect): number {
  const holder = part.type === 'MESSAGE' || part.type === 'send' ? part.message : part;
  if ('bytes' in holder && holder.bytes instanceof Uint8Array) return holder.bytes.length;
  if (holder.type === 'proposed')
    return holder.verdict.status === 'applied' ? holder.verdict.result.length : 0;
  if (holder.type === 'proposedAll')
    return holder.applied.reduce((sum, { verdict }) => sum + objectBytes + verdict.result.length, 0);
  let bytes = 0;
  if (part.type !== 'APPLIED')
    for (const { command } of listIn(part) as readonly { readonly command?: Uint8Array }[])
      bytes += command?.length ?? objectBytes;
  return bytes;
}

class Packed implements PackedStep {
  readonly bytes: number;
  readonly #packed: Uint8Array;
  /** What is not in the bytes, in the order in which they refer to it. */
  readonly #kept: unknown[] = [];
  #otherBytes = 0;

  constructor(input: Input, effects: readonly Effect[]) {
    writer.reset();
    this.#write(input);
    // The effects mostly carry the same commands as the input, so those count once.
    let commandBytes = bytesIn(input);
    for (const effect of effects) {
      this.#write(effect);
      if (effect.type !== 'respond') commandBytes = Math.max(commandBytes, bytesIn(effect));
    }
    this.#packed = writer.take();
    this.bytes = this.#packed.length + this.#otherBytes + commandBytes;
  }

  #write(part: Input | Effect): void {
    const kept = this.#kept;
    if (part.type === 'respond' && part.answer.status === 'applied') {
      writer.u8(tags.answer);
      writer.f64(part.ref);
      writer.f64(part.answer.index);
      writer.f64(part.answer.term);
      this.#writeResult(part.answer.result);
    } else if (part.type === 'PROPOSE') {
      writer.u8(tags.proposals);
      writer.u32(part.proposals.length);
      for (const { ref, timeoutMs, kind, session, command } of part.proposals) {
        writer.f64(ref);
        writer.f64(timeoutMs);
        kept.push(kind, session, command);
      }
    } else if (part.type === 'APPLIED') {
      writer.u8(tags.results);
      writer.u32(part.results.length);
      for (const result of part.results) this.#writeResult(result);
    } else if (part.type === 'apply') {
      writer.u8(tags.applied);
      writer.u32(part.entries.length);
      for (const { index, term, command, session } of part.entries) {
        writer.f64(index);
        writer.f64(term);
        kept.push(command, session);
      }
      kept.push(part.sessions, part.lastIndex);
    } else {
      writer.u8(tags.kept);
      kept.push(part);
      this.#otherBytes += objectBytes;
    }
  }

  /** @param result a state machine may leave it out. */
  #writeResult(result: Uint8Array | null | undefined): void {
    const isCopied = result != null && result.length <= copiedBytesMax;
    writer.u8(isCopied ? tags.copied : tags.kept);
    if (isCopied) return writer.blob(result);
    this.#kept.push(result);
    this.#otherBytes += result?.length ?? 0;
  }

  unpack(): ReturnType<PackedStep['unpack']> {
    const reader = new ByteReader(this.#packed);
    const kept = this.#kept.values();
    const next = (): unknown => kept.next().value;
    const list = <T>(read: () => T): T[] => Array.from({ length: reader.u32() }, read);
    const result = (): Uint8Array => (reader.u8() === tags.copied ? reader.blob() : (next() as Uint8Array));
    const command = (): Uint8Array => next() as Uint8Array;
    const session = (): SessionKey | null => next() as SessionKey | null;
    const read = (): Input | Effect => {
      switch (reader.u8()) {
        case tags.answer: {
          const [ref, index, term] = [reader.f64(), reader.f64(), reader.f64()];
          return { type: 'respond', ref, answer: { status: 'applied', index, term, result: result() } };
        }
        case tags.proposals: {
          const proposals = list(() => {
            const [ref, timeoutMs, kind] = [reader.f64(), reader.f64(), next() as Proposal['kind']];
            return { ref, timeoutMs, kind, session: session(), command: command() };
          });
          return { type: 'PROPOSE', proposals };
        }
        case tags.results:
          return { type: 'APPLIED', results: list(result) };
        case tags.applied: {
          const entries = list(() => ({
            index: reader.f64(),
            term: reader.f64(),
            command: command(),
            session: session(),
          }));
          return { type: 'apply', entries, sessions: next() as [], lastIndex: next() as number };
        }
        default:
          return next() as Input | Effect;
      }
    };
    const input = read();
    const effects: (Input | Effect)[] = [];
    while (reader.remaining > 0) effects.push(read());
    return { input, effects };
  }
}
