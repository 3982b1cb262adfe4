/** Copies small byte arrays into shared blocks, because an allocation for each takes longer than the copy. */
export class BlockCopier {
  static readonly blockBytes = 8192;
  #block = new Uint8Array(0);
  #at = 0;

  /** The copy keeps its whole block in memory. */
  copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes;
    if (length > BlockCopier.blockBytes / 8) return new Uint8Array(bytes);
    if (this.#at + length > this.#block.length) {
      this.#block = new Uint8Array(BlockCopier.blockBytes);
      this.#at = 0;
    }
    const copy = this.#block.subarray(this.#at, (this.#at += length));
    copy.set(bytes);
    return copy;
  }
}
