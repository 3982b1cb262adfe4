/**
 * Applied entries as bytes, in pages that are used again. As objects they would grow old, and so would the buffers that their
 * commands came in. Only full collections free those, and a busy log would cause several a second.
 */
import { ByteReader, ByteWriter } from '../bytes.ts';
import { readEntry, writeEntryBody } from '../entry-codec.ts';
import type { Entry } from './types.ts';

const pageBytes = 256 * 1024;
/** The first page grows to its size, because a process may have many logs with few entries. */
const firstBytes = 1024;
/** To copy larger commands gains nothing. */
const commandBytesMax = 16 * 1024;
// term, kind, session and length
const headBytesMax = 29;

interface Page {
  readonly slot: number;
  readonly bytes: ByteWriter;
  lastIndex: number;
}

/** A command also looks empty when its memory was transferred to another thread, and then it cannot be read. */
export const isPackable = ({ kind, command }: Entry): boolean =>
  kind === 'command' && command.length > 0 && command.length <= commandBytesMax;

export class PackedEntries {
  /** Slots are used again, so that places stay small numbers, which V8 keeps without an object. */
  readonly #slots: (Page | undefined)[] = [];
  /** The pages with entries, the oldest first. */
  readonly #used: Page[] = [];
  #spare: Page[] = [];

  /** @param entry comes after all that are here. @returns its place. */
  add(entry: Entry): number {
    let page = this.#used[this.#used.length - 1];
    if (page === undefined || page.bytes.length + headBytesMax + entry.command.length > pageBytes)
      page = this.#nextPage();
    const place = page.slot * pageBytes + page.bytes.length;
    page.bytes.u64(entry.term);
    writeEntryBody(page.bytes, entry);
    page.lastIndex = entry.index;
    return place;
  }

  termAt(place: number): number {
    return this.#readerAt(place).u64();
  }

  /** The command is a copy: whoever gets it may keep it for longer than its page. */
  entryAt(place: number, index: number): Entry {
    const reader = this.#readerAt(place);
    return readEntry(reader, index, reader.u64());
  }

  /** Pages without a later entry become spare. Those that nobody has needed since the last call are let go. */
  dropUpTo(index: number): void {
    for (const { slot } of this.#spare) this.#slots[slot] = undefined;
    const kept = this.#used.findIndex(({ lastIndex }) => lastIndex > index);
    this.#spare = this.#used.splice(0, kept === -1 ? Infinity : kept);
  }

  #nextPage(): Page {
    const page = this.#spare.pop() ?? this.#newPage();
    page.bytes.reset();
    this.#used.push(page);
    return page;
  }

  #newPage(): Page {
    const free = this.#slots.indexOf(undefined);
    const slot = free === -1 ? this.#slots.length : free;
    const bytes = new ByteWriter(slot === 0 ? firstBytes : pageBytes);
    return (this.#slots[slot] = { slot, bytes, lastIndex: 0 });
  }

  #readerAt(place: number): ByteReader {
    const { bytes } = this.#slots[Math.floor(place / pageBytes)] as Page;
    return new ByteReader(bytes.view().subarray(place % pageBytes));
  }
}
