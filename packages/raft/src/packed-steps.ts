/**
 * The steps of a busy replica as bytes, for the ring buffer of a live node's trace. Such a step has several objects for each of
 * hundreds of proposals. If the ring kept those, they would be promoted to the old generation, and only a major GC would free them.
 */
import type { TimerEffect, TimerInput } from '@cluster/core';
import type { PackedStep } from '@cluster/core/support';
import { ByteReader, ByteWriter } from './bytes.ts';
import type { RaftEffect, RaftInput } from './core/inputs-and-effects.ts';
import type { AppliedProposal, ForwardedDraft } from './core/messages.ts';
import type { AppliedEntry, Entry, EntryKind, Proposal } from './core/types.ts';
import { type EntryBody, readEntry, writeEntryBody } from './entry-codec.ts';

type Input = RaftInput | TimerInput;
type Effect = RaftEffect | TimerEffect;
type Part = Input | Effect;
type Applied = AppliedProposal['verdict'];
/** An applied entry has no kind. It is a command. */
type Body = Omit<EntryBody, 'kind'> & { readonly kind?: EntryKind };

/** With shorter lists than this, a step is kept as it is. */
const longList = 8;
/** Longer commands and results are not copied. They are few objects for their bytes. */
const copiedBytesMax = 1024;
/** The approximate size of a retained object. */
const objectBytes = 64;
const numberBytes = 8;
/** One large step must not keep its memory for ever. */
const writerBytesMax = 1024 * 1024;

const tags = { kept: 0, copied: 1, shared: 2, list: 3 } as const;
const none: readonly never[] = [];
let writer = new ByteWriter();

/** How the items of a list become bytes, and items again. */
interface List<Item = never> {
  /** The field that has the list. */
  readonly name: string;
  write(to: StepWriter, item: Item, at: number): void;
  read(from: StepReader, at: number): unknown;
}

const entries: List<Entry> = {
  name: 'entries',
  write: (to, entry, at) => to.number(entry.index).number(entry.term).body(entry, at),
  read: (from, at) => ({ index: from.number(), term: from.number(), ...from.body(at) }),
};

/** By the type of an input, an effect or a message. */
const lists: Readonly<Record<string, List | undefined>> = {
  persist: entries,
  append: entries,
  ENTRIES_READ: entries,
  apply: {
    name: 'entries',
    write: (to, entry: AppliedEntry, at) => to.number(entry.index).number(entry.term).body(entry, at),
    read: (from, at) => {
      const [index, term, { command, session }] = [from.number(), from.number(), from.body(at)];
      return { index, term, command, session };
    },
  },
  PROPOSE: {
    name: 'proposals',
    write: (to, one: Proposal, at) => to.number(one.ref).number(one.timeoutMs).body(one, at),
    read: (from, at) => ({ ref: from.number(), timeoutMs: from.number(), ...from.body(at) }),
  },
  propose: {
    name: 'drafts',
    write: (to, draft: ForwardedDraft, at) => to.number(draft.ref).body(draft, at),
    read: (from, at) => ({ ref: from.number(), ...from.body(at) }),
  },
  APPLIED: {
    name: 'results',
    write: (to, result: Uint8Array) => to.result(result),
    read: (from) => from.result(),
  },
  proposedAll: {
    name: 'applied',
    write: (to, { ref, verdict }: AppliedProposal) => to.number(ref).applied(verdict),
    read: (from) => ({ ref: from.number(), verdict: from.applied() }),
  },
};

/**
 * @param keep copies the bytes of the step to where they stay as long as the step.
 * @returns null: the step is small.
 */
export function packStep(
  input: Input,
  effects: readonly Effect[],
  keep = (bytes: Uint8Array): Uint8Array => bytes.slice(),
): PackedStep | null {
  if (effects.length < longList && !isLong(input) && !effects.some(isLong)) return null;
  writer.reset();
  const step = new StepWriter();
  step.part(input);
  for (const effect of effects) step.part(effect);
  const packed = packedStep(keep(writer.view()), step.kept, step.keptBytes);
  if (writer.capacity > writerBytesMax) writer = new ByteWriter();
  return packed;
}

/** A function of its own, so that `unpack` does not hold the objects of the step in memory. */
const packedStep = (bytes: Uint8Array, kept: readonly unknown[], keptBytes: number): PackedStep => ({
  bytes: bytes.length + keptBytes,
  unpack: () => new StepReader(bytes, kept).step(),
});

/** The message in an input or an effect, or else the input or effect itself. */
const contentOf = (part: Part) => (part.type === 'MESSAGE' || part.type === 'send' ? part.message : part);

/** The list of proposals, reads, entries or results in an input or an effect. */
function itemsIn(part: Part): readonly never[] {
  const content = contentOf(part);
  const { type } = content;
  const name = type === 'READ' ? 'reads' : type === 'START' ? 'entries' : lists[type]?.name;
  return name === undefined ? none : (Reflect.get(content, name) as readonly never[]);
}

const isLong = (part: Part): boolean =>
  itemsIn(part).length >= longList || (part.type === 'START' && part.evicted !== undefined);

function withItems(part: Part, { name }: List, items: readonly unknown[]): Part {
  const content: Record<string, unknown> = { ...contentOf(part) };
  content[name] = items;
  return (part.type === 'MESSAGE' || part.type === 'send' ? { ...part, message: content } : content) as Part;
}

/** The size of the commands, the result or the snapshot chunk in an input or an effect that is not packed. */
function bytesIn(part: Part): number {
  const content = contentOf(part);
  if ('bytes' in content && content.bytes instanceof Uint8Array) return content.bytes.length;
  if (content.type === 'START' && content.evicted) return numberBytes * content.evicted.commandBytes.length;
  if (content.type === 'proposed')
    return content.verdict.status === 'applied' ? content.verdict.result.length : 0;
  const items: readonly { readonly command?: Uint8Array }[] = itemsIn(part);
  return items.reduce((sum, { command }) => sum + (command?.length ?? objectBytes), 0);
}

class StepWriter {
  /** What is not in the bytes, in the order in which they refer to it. */
  readonly kept: unknown[] = [];
  keptBytes = 0;
  /** The bodies in the first list. The other lists of a step mostly have the same, which are then not written again. */
  readonly #first: Body[] = [];

  part(part: Part): void {
    if (part.type === 'respond' && part.answer.status === 'applied') {
      writer.u8(tags.copied);
      return this.number(part.ref).applied(part.answer);
    }
    const list = lists[contentOf(part).type];
    if (list === undefined) return this.#keep(tags.kept, part, bytesIn(part));
    const items = itemsIn(part);
    this.#keep(tags.list, withItems(part, list, none), 0);
    writer.u32(items.length);
    for (let at = 0; at < items.length; at++) list.write(this, items[at] as never, at);
  }

  number(value: number): this {
    writer.f64(value);
    return this;
  }

  /** @param at the position in its list. */
  body(body: Body, at: number): void {
    const { kind = 'command', session, command } = body;
    const first = this.#first[at];
    if (first === undefined) this.#first[at] = body;
    else if (first.command === command && first.session === session && first.kind === kind)
      return writer.u8(tags.shared);
    if (kind !== 'command' || !isCopied(command))
      return this.#keep(tags.kept, { kind, session, command }, command.length);
    writer.u8(tags.copied);
    writeEntryBody(writer, { kind, session, command });
  }

  applied({ index, term, result }: Applied): void {
    this.number(index).number(term).result(result);
  }

  /** @param result a state machine may leave it out. */
  result(result: Uint8Array | null | undefined): void {
    if (result == null || result.length > copiedBytesMax)
      return this.#keep(tags.kept, result, result?.length ?? 0);
    writer.u8(tags.copied);
    writer.u32(result.length);
    if (result.length > 0) writer.raw(result);
  }

  #keep(tag: number, value: unknown, bytes: number): void {
    writer.u8(tag);
    this.kept.push(value);
    this.keptBytes += objectBytes + bytes;
  }
}

/** A command also looks empty when its memory was transferred to another thread, and then it cannot be read. */
const isCopied = ({ length }: Uint8Array): boolean => length > 0 && length <= copiedBytesMax;

class StepReader {
  readonly #reader: ByteReader;
  readonly #kept: Iterator<unknown>;
  readonly #first: EntryBody[] = [];

  constructor(bytes: Uint8Array, kept: readonly unknown[]) {
    // It copies commands and results, because the ring reuses these bytes.
    this.#reader = new ByteReader(bytes);
    this.#kept = kept.values();
  }

  step(): ReturnType<PackedStep['unpack']> {
    const input = this.#part();
    const effects: Part[] = [];
    while (this.#reader.remaining > 0) effects.push(this.#part());
    return { input, effects };
  }

  number(): number {
    return this.#reader.f64();
  }

  body(at: number): EntryBody {
    const tag = this.#reader.u8();
    if (tag === tags.shared) return this.#first[at] as EntryBody;
    const { kind, session, command } =
      tag === tags.copied ? readEntry(this.#reader, 0, 0) : (this.#next() as EntryBody);
    const body = { kind, session, command };
    this.#first[at] ??= body;
    return body;
  }

  applied(): Applied {
    return { status: 'applied', index: this.number(), term: this.number(), result: this.result() };
  }

  result(): Uint8Array {
    return this.#reader.u8() === tags.copied ? this.#reader.blob() : (this.#next() as Uint8Array);
  }

  #part(): Part {
    const tag = this.#reader.u8();
    if (tag === tags.copied) return { type: 'respond', ref: this.number(), answer: this.applied() };
    const part = this.#next() as Part;
    if (tag === tags.kept) return part;
    const list = lists[contentOf(part).type] as List;
    const items = Array.from({ length: this.#reader.u32() }, (_, at) => list.read(this, at));
    return withItems(part, list, items);
  }

  #next(): unknown {
    return this.#kept.next().value;
  }
}
