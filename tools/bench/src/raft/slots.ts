/**
 * The state machine of `peers/libraft-server.c`, for our servers: each put replaces what is in the slot of its key. With it, the two
 * logs are compared and not two stores. Unlike that server, it has snapshots.
 */
import { runTask, type Task, wait } from '@cluster/core';
import type { ByteSource, StateImages, StateMachine } from '@cluster/raft';

const slots = 65_536;
const slotBytes = 512;
// In an image, each put comes after its length.
const lengthBytes = 2;
const done = new Uint8Array(0);

export class Slots implements StateMachine {
  readonly #values = new Uint8Array(slots * slotBytes);
  readonly #lengths = new Uint16Array(slots);

  restore: StateMachine['restore'] = (answer) =>
    answer({ ok: true, value: { appliedIndex: 0, sessions: [] } });

  apply: StateMachine['apply'] = ({ entries }, answer) => {
    for (const { command } of entries) this.#put(command);
    answer({ ok: true, value: entries.map(() => done) });
  };

  readonly images: StateImages = {
    take: (answer) => {
      const pieces = [this.#image()];
      const next: ByteSource['next'] = (piece) => piece({ ok: true, value: pieces.pop() ?? null });
      answer({ ok: true, value: { next, close: () => undefined } });
    },
    install: (_meta, image, answer) => runTask(this.#install(image), answer),
  };

  #put(command: Uint8Array): void {
    let slot = 0;
    for (let at = 1; at <= (command[0] ?? 0); at++) slot = (slot * 31 + (command[at] ?? 0)) & (slots - 1);
    const kept = command.length > slotBytes ? command.subarray(0, slotBytes) : command;
    this.#values.set(kept, slot * slotBytes);
    this.#lengths[slot] = kept.length;
  }

  #image(): Uint8Array {
    const size = this.#lengths.reduce((sum, length) => (length > 0 ? sum + lengthBytes + length : sum), 0);
    const image = Buffer.allocUnsafeSlow(size);
    for (let slot = 0, at = 0; slot < slots; slot++) {
      const length = this.#lengths[slot] as number;
      if (length === 0) continue;
      at = image.writeUInt16LE(length, at);
      image.set(this.#values.subarray(slot * slotBytes, slot * slotBytes + length), at);
      at += length;
    }
    return image;
  }

  *#install(source: ByteSource): Task<void> {
    const pieces: Uint8Array[] = [];
    const next = (): Task<Uint8Array | null> => wait((answer) => source.next(answer));
    for (let piece = yield* next(); piece !== null; piece = yield* next()) pieces.push(new Uint8Array(piece));
    const image = Buffer.concat(pieces);
    this.#lengths.fill(0);
    for (let at = 0; at < image.length;) {
      const end = at + lengthBytes + image.readUInt16LE(at);
      this.#put(image.subarray(at + lengthBytes, end));
      at = end;
    }
  }
}
