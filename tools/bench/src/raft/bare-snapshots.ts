/** Snapshots for the complete baseline: as often as ours takes them, with a checksum, and no more. */
import { open } from 'node:fs/promises';
import { toPromise } from '@cluster/core';
import type { ByteSource, StateImages } from '@cluster/raft';
import { crc32c } from '@cluster/raft/internal';

/** The defaults of ours: a snapshot is due after so many puts, once they are so many times as large as the last one. */
const putsMin = 50_000;
const expansion = 4;

export class BareSnapshots {
  readonly #images: StateImages;
  readonly #path: string;
  /** Since the last snapshot began. */
  #puts = 0;
  #bytes = 0;
  #dueBytes = 0;

  constructor(images: StateImages, path: string) {
    this.#images = images;
    this.#path = path;
  }

  /** Takes a snapshot if one is due. */
  async applied(puts: number, bytes: number): Promise<void> {
    this.#puts += puts;
    this.#bytes += bytes;
    if (this.#puts >= putsMin && this.#bytes >= this.#dueBytes) await this.#take();
  }

  async #take(): Promise<void> {
    this.#puts = this.#bytes = 0;
    this.#dueBytes = Infinity;
    const image = await toPromise<ByteSource>((done) => this.#images.take(done));
    const next = (): Promise<Uint8Array | null> => toPromise((done) => image.next(done));
    const file = await open(this.#path, 'w');
    let crc = 0;
    let bytes = 0;
    for (let piece = await next(); piece !== null; piece = await next()) {
      crc = crc32c(piece, crc);
      bytes += (await file.write(piece)).bytesWritten;
    }
    image.close();
    await file.write(new Uint32Array([crc]));
    await file.datasync();
    await file.close();
    this.#dueBytes = expansion * bytes;
  }
}
